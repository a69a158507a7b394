//! What is wiped beside Talos' own partitions when a machine gives its users' data away with it.

use talos_api::resource::block::{DiscoveredVolumeSpec, DiskSpec, VolumeStatusSpec};

use super::discovery::is_data;
use super::error::{Error, Fault};
use super::resources::{DISKS, SYSTEM_DISKS, VOLUME_STATUSES, VOLUMES};
use super::session::Session;

/// The prefixes by which Talos names user, raw and swap volumes.
const USER_VOLUMES: [&str; 3] = ["u-", "r-", "s-"];

/// Transports of disks that are attached over a network, as Talos names them: persistent volumes, which outlive any machine.
const REMOTE: [&str; 2] = ["iscsi", "fc"];

/// What a reset wipes of its users' data.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct UserData {
    /// Volumes on the disk that Talos runs from. Only those that the configuration names: Talos knows no others.
    pub(super) volumes: Vec<String>,
    /// Other disks, as a whole, by device path.
    pub(super) disks: Vec<String>,
}

impl Session {
    /// All of its users' data on a configured machine.
    ///
    /// # Errors
    ///
    /// Those of a call; [`Fault::Malformed`] if the machine doesn't say which disk it runs from.
    pub(super) async fn user_data(&self) -> Result<UserData, Error> {
        let (disks, contents, volumes, system) = tokio::try_join!(
            self.list(&DISKS),
            self.list(&VOLUMES),
            self.list(&VOLUME_STATUSES),
            self.get(&SYSTEM_DISKS, "system-disk"),
        )?;
        let system = system.map(|disk| disk.dev_path).filter(|path| !path.is_empty()).ok_or_else(|| {
            let text = "the machine does not say which disk it runs from".to_owned();
            self.error("Get SystemDisks", Fault::Malformed(text))
        })?;
        Ok(user_data(&disks, &contents, &volumes, &system))
    }
}

fn user_data(
    disks: &[(String, DiskSpec)],
    contents: &[(String, DiscoveredVolumeSpec)],
    volumes: &[(String, VolumeStatusSpec)],
    system: &str,
) -> UserData {
    let is_meant = |id: &str, volume: &VolumeStatusSpec| {
        USER_VOLUMES.iter().any(|prefix| id.starts_with(prefix))
            && volume.parent_location == system
            && volume.partition_index > 0
    };
    let volumes =
        volumes.iter().filter(|(id, volume)| is_meant(id, volume)).map(|(id, _)| id.clone()).collect();
    let holds_data = |name: &str, disk: &DiskSpec| {
        let writable = !disk.transport.is_empty() && !disk.cdrom && !disk.readonly;
        let is_own = !REMOTE.contains(&disk.transport.as_str());
        writable && is_own && disk.dev_path != system && is_data(name, contents)
    };
    let disks = disks.iter().filter(|(name, disk)| holds_data(name, disk));
    UserData { volumes, disks: disks.map(|(_, disk)| disk.dev_path.clone()).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(name: &str, transport: &str) -> (String, DiskSpec) {
        let disk = DiskSpec {
            dev_path: format!("/dev/{name}"),
            transport: transport.to_owned(),
            ..DiskSpec::default()
        };
        (name.to_owned(), disk)
    }

    fn content(id: &str, parent: &str, name: &str) -> (String, DiscoveredVolumeSpec) {
        let volume = DiscoveredVolumeSpec {
            name: name.to_owned(),
            parent: parent.to_owned(),
            ..DiscoveredVolumeSpec::default()
        };
        (id.to_owned(), volume)
    }

    fn volume(id: &str, parent: &str, partition_index: i64) -> (String, VolumeStatusSpec) {
        let volume = VolumeStatusSpec {
            parent_location: parent.to_owned(),
            partition_index,
            ..VolumeStatusSpec::default()
        };
        (id.to_owned(), volume)
    }

    #[test]
    fn volumes_beside_talos_go_by_name_and_other_disks_as_a_whole() {
        let disks = [
            disk("sda", "nvme"),
            disk("sdb", "sata"),
            disk("sdc", "sata"),
            disk("sdd", "usb"),
            disk("sde", "iscsi"),
            disk("loop0", ""),
        ];
        let contents = [
            content("sda", "", "gpt"),
            content("sda6", "sda", "xfs"),
            content("sdb", "", "gpt"),
            content("sdb1", "sdb", "xfs"),
            content("sdc", "", ""),
            content("sdd", "", "iso9660"),
            content("sde", "", "ext4"),
            content("loop0", "", "squashfs"),
        ];
        let volumes = [
            volume("EPHEMERAL", "/dev/sda", 6),
            volume("u-near", "/dev/sda", 7),
            volume("u-waiting", "", 0),
            volume("u-far", "/dev/sdb", 1),
        ];
        let found = user_data(&disks, &contents, &volumes, "/dev/sda");
        assert_eq!(found.volumes, ["u-near"]);
        assert_eq!(
            found.disks,
            ["/dev/sdb"],
            "an empty disk, the stick that it was installed from, and a volume of a storage server stay"
        );
    }
}
