//! Keys for certificates, made two at a time. The search for an RSA key's primes takes longer than all else in a rendering, and
//! a chart that makes an authority signs something with it next.

use std::thread::JoinHandle;

use super::keys::Key;
use crate::template::failure::Cause;

/// Where a rendering gets its certificates' keys from. One that needs none makes none.
#[derive(Default)]
pub(crate) struct Supply {
    /// Nobody waits for it when its key is not needed.
    next: Option<JoinHandle<Result<Key, Cause>>>,
}

impl Supply {
    /// A key that nobody had before.
    pub(crate) fn take(&mut self) -> Result<Key, Cause> {
        if let Some(key) = self.next.take().and_then(|next| next.join().ok()) {
            return key;
        }
        let thread = std::thread::Builder::new().name("helm-key".to_owned());
        self.next = thread.spawn(Key::generate_certificate_key).ok();
        Key::generate_certificate_key()
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_key_is_handed_out_once_whether_made_ahead_or_not() {
        let mut supply = Supply::default();
        let keys: BTreeSet<_> = (0..3).map(|_| supply.take().unwrap().public_key_info()).collect();
        assert_eq!((keys.len(), supply.next.is_some()), (3, true));
    }
}
