//! Decides which settings a restored cluster inherits from the backup.

use super::entry_point::PROBE_TIMEOUT;
use super::entry_point::{EntryPoint, LOAD_BALANCER, Route, SERVER_URL, VIRTUAL_IP};
use super::source::OpenedBackup;
use crate::cli::error::Error;
use crate::cli::machine::InitialSettings;
use quorumscale_cluster::backup::EncryptionKey;
use quorumscale_cluster::invite::PEER_PORT;
use quorumscale_config::ServerUrl;
use quorumscale_state::{FileSettings, State, setting_names};
use std::net::{IpAddr, TcpStream, UdpSocket};

const APPROVAL: &str = "devices.approval";
const BACKUP_KEY: &str = "cluster.backup.key";
const BACKUP_ENABLED: &str = "cluster.backup.enabled";
/// The settings that require a backup key.
const BACKUP_DESTINATIONS: [&str; 2] = ["cluster.backup.directory", "cluster.backup.s3.url"];

/// The settings that the state takes from the replicas' files. Their defaults would widen access or empty the trash.
const SAFEGUARDS: [&str; 5] = [
    setting_names::USERS_APPROVAL,
    setting_names::USERS_REQUIRE_SECOND_FACTOR,
    setting_names::USERS_REAUTHENTICATE_AFTER,
    setting_names::TRASH_RETENTION,
    setting_names::TRASH_MAX_SIZE_MIB,
];

const NAME_CACHE: &str =
    " If that address is new, allow ten minutes: clients cache the name for that long, whatever its TTL.";

/// How clients reached the cluster in the backup. Releases before 0.3.0 stored only `replicas`.
#[derive(Debug, Default)]
pub(super) struct OldCluster {
    url: Option<ServerUrl>,
    virtual_ip: Option<IpAddr>,
    load_balancer: bool,
    /// The addresses at which clients reached its replicas.
    replicas: Vec<IpAddr>,
}

impl OldCluster {
    /// Reads the stored settings, and else what the replicas reported from their files. The restore is on the machine
    /// at `address`, whose previous configuration had `own_url`.
    pub(super) fn of(state: &State, address: IpAddr, own_url: Option<&ServerUrl>) -> Self {
        let reports = || state.replicas().filter_map(|replica| state.replica_access(replica.id));
        let reported_ip = || reports().find_map(|report| Some(report.virtual_ip.as_ref()?.address));
        let reported_balancer = || {
            let mut files = state.replicas().filter_map(|replica| state.file_settings(replica.id));
            files.find_map(|file| Some(file.get(LOAD_BALANCER)?.summary.clone()))
        };
        let old = Self {
            url: state.setting_text(SERVER_URL).and_then(|url| url.parse().ok()),
            virtual_ip: state.setting_text(VIRTUAL_IP).and_then(|ip| ip.parse().ok()).or_else(reported_ip),
            load_balancer: state.setting_text(LOAD_BALANCER).or_else(reported_balancer).is_some_and(|it| it == "true"),
            replicas: state.replicas().flat_map(|replica| replica.client_addresses.clone()).collect(),
        };
        let urls: Vec<ServerUrl> = reports().filter_map(|report| report.server_url.parse().ok()).collect();
        Self { url: old.url.clone().or_else(|| old.url_from_files(&urls, address, own_url)), ..old }
    }

    /// Returns the URL that all replicas had in their files, or else the one that this machine had.
    fn url_from_files(&self, urls: &[ServerUrl], address: IpAddr, own_url: Option<&ServerUrl>) -> Option<ServerUrl> {
        let common = urls.first().filter(|first| urls.iter().all(|url| url == *first));
        let url = common.or(own_url.filter(|own| urls.contains(own)))?;
        let is_usable = match url.ip() {
            Some(ip) if ip == address => self.virtual_ip.is_none() && !self.load_balancer,
            // The address of another machine doesn't lead to this one.
            Some(ip) => !ip.is_loopback() && !self.replicas.contains(&ip),
            None => true,
        };
        is_usable.then(|| url.clone())
    }

    /// Returns the entry point of the restored cluster. The flags `url` and `route` take precedence.
    pub(super) fn entry_point(
        &self,
        url: Option<ServerUrl>,
        route: Route,
        address: IpAddr,
        can_hold: impl Fn(IpAddr) -> bool,
    ) -> Result<EntryPoint, Error> {
        let keeps_url = url.is_none() || url == self.url;
        let new_ip = url.as_ref().and_then(ServerUrl::ip);
        let virtual_ip = self.virtual_ip.filter(|ip| new_ip.is_none_or(|new| new == *ip) && can_hold(*ip));
        let route = match (route, virtual_ip) {
            (Route::Direct, Some(ip)) => Route::VirtualIp(ip),
            (Route::Direct, None) if self.load_balancer && keeps_url && self.url.is_some() => Route::LoadBalancer,
            (route, _) => route,
        };
        // A name can be pointed anywhere, but a URL with an IP address works only with that address.
        let still_works = |url: &ServerUrl| match (url.ip(), route) {
            (None, _) => true,
            (Some(ip), Route::VirtualIp(new)) => ip == new || self.virtual_ip == Some(new),
            (Some(ip), _) => ip == address || Some(ip) != self.virtual_ip,
        };
        EntryPoint::new(url.or_else(|| self.url.clone().filter(still_works)), route, address)
    }

    /// Explains whether existing clients will find the restored cluster.
    pub(super) fn explain(&self, new: &EntryPoint, address: IpAddr) -> String {
        let url = &new.url;
        let Some(old) = &self.url else { return self.explain_unknown_url(new, address) };
        if old != url {
            let remedy = match self.virtual_ip.filter(|ip| old.ip() == Some(*ip)) {
                Some(ip) => format!("restore on the subnet of the virtual IP {ip}, forward that address to {address}"),
                None => format!("point that URL at {address}"),
            };
            return format!(
                "Warning: existing clients will look for the cluster at {old}, not at {url}. To bring them back, {remedy}, \
                 or log them in again at the new URL."
            );
        }
        let target = new.virtual_ip().unwrap_or(address);
        match url.ip() == Some(target) {
            true => format!("Existing clients will reconnect at {url} without logging in."),
            false => format!(
                "Existing clients will look for the cluster at {url}. They reconnect without logging in once that URL leads \
                 to {target}.{}",
                if url.ip().is_none() { NAME_CACHE } else { "" }
            ),
        }
    }

    /// Fails if a server of the old cluster is running on another machine, where it would keep serving the old data.
    pub(super) fn check_stopped(&self, new: &EntryPoint, own: IpAddr) -> Result<(), Error> {
        // Every loopback address is local, but a replica there is still another one.
        let is_local = |ip: &IpAddr| !ip.is_loopback() && UdpSocket::bind((*ip, 0)).is_ok();
        let responds = |ip: &&IpAddr| TcpStream::connect_timeout(&(**ip, PEER_PORT).into(), PROBE_TIMEOUT).is_ok();
        let replica = self.replicas.iter().filter(|ip| **ip != own && !is_local(ip)).find(responds).copied();
        let holder = || new.virtual_ip().filter(|ip| UdpSocket::bind((*ip, 0)).is_err() && new.check_unused().is_err());
        replica.or_else(holder).map_or(Ok(()), |ip| Err(Error::message(format!(
"the old cluster still responds at {ip}: stop its servers on the other machines first, or add --ignore-old-cluster"
))))
    }

    fn explain_unknown_url(&self, new: &EntryPoint, address: IpAddr) -> String {
        let (url, unknown) = (&new.url, "The backup does not record the URL that clients logged in with");
        if url.ip().is_none() {
            return format!(
                "{unknown}. If it was {url}, they reconnect without logging in once it leads to {address}.{NAME_CACHE}"
            );
        }
        let others = self.replicas.iter().filter(|ip| **ip != address && Some(**ip) != url.ip());
        let others: Vec<String> = others.map(IpAddr::to_string).collect();
        let mut text = format!("{unknown}. Clients that used {url} will reconnect without logging in.");
        if !others.is_empty() {
            text += &format!(
                "\nWarning: the old replicas were also reached at {}. Clients that logged in there will look for the cluster \
                 at that address, not at {url}. To take one of them over, restore with --force --virtual-ip ADDRESS.",
                others.join(", ")
            );
        }
        text + "\nIf clients use a DNS name, restore with --force --server-url https://NAME."
    }
}

/// Adjusts the settings for the restored cluster, and returns notes for the user.
pub(super) fn adjust_settings(settings: &mut InitialSettings, opened: &OpenedBackup) -> Vec<&'static str> {
    let state = opened.backup.state();
    let is_stored = |key: &str| state.stored_setting(key).is_some();
    let mut notes = Vec::new();
    for key in [SERVER_URL, VIRTUAL_IP, LOAD_BALANCER] {
        if is_stored(key) && !settings.contains(key) {
            settings.unset(key);
        }
    }
    // The old replicas had this in their files. Without it, new nodes would join unapproved.
    if state.requires_approval() && !is_stored(APPROVAL) {
        settings.set(APPROVAL, true);
    }
    let files: Vec<_> = state.replicas().filter_map(|replica| state.file_settings(replica.id)).collect();
    for key in SAFEGUARDS.into_iter().filter(|key| !is_stored(key)) {
        if let Some(value) = safeguard_in(&files, key) {
            settings.set(key, value);
        }
    }
    let is_off = state.setting_text(BACKUP_ENABLED).is_some_and(|value| value == "false");
    // The old replicas read the key from `cluster.backup.key_path`, which this machine doesn't have.
    if !is_off && BACKUP_DESTINATIONS.into_iter().any(is_stored) && !is_stored(BACKUP_KEY) {
        if let EncryptionKey::Key(key) = &opened.key {
            settings.set(BACKUP_KEY, hex::encode(**key));
            notes.push("Scheduled backups continue with the key from --key-file, which is now cluster.backup.key.");
        } else {
            BACKUP_DESTINATIONS.into_iter().filter(|key| is_stored(key)).for_each(|key| settings.unset(key));
            notes.push(
                "Warning: backups stay on this server, because their key file was on the old replicas. Set \
                 cluster.backup.key and a destination with \"settings set\".",
            );
        }
    }
    notes.push(
        "Settings that were only in the old replicas' configuration files are not in a backup. Review \"settings list\".",
    );
    notes
}

/// Returns the value that all old replicas had in their files. A switch applied if any of them turned it on.
fn safeguard_in<'f>(files: &[&'f FileSettings], key: &str) -> Option<&'f str> {
    let values: Vec<_> = files.iter().map(|&file| file.get(key).map(|value| value.summary.as_str())).collect();
    let applied = |value: &&str| *value == "true" || values.iter().all(|other| *other == Some(*value));
    values.iter().copied().flatten().find(applied)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn safeguards_in_the_old_files_are_kept() {
        let file = |summary: &str| {
            let value = quorumscale_state::FileSetting { summary: summary.into(), replaced_by: None, optional: false };
            FileSettings::from([("key".to_owned(), value)])
        };
        let (on, week, default) = (file("true"), file("7d"), FileSettings::new());
        assert_eq!(safeguard_in(&[&default, &on], "key"), Some("true"));
        assert_eq!(safeguard_in(&[&week, &week], "key"), Some("7d"));
        assert_eq!(safeguard_in(&[&week, &default], "key"), None);
        assert_eq!(safeguard_in(&[&default], "key"), None);
    }

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    fn old(url: &str, virtual_ip: Option<IpAddr>) -> OldCluster {
        OldCluster { url: url.parse().ok(), virtual_ip, load_balancer: false, replicas: vec![ip(1), ip(2)] }
    }

    /// Restores on 10.0.0.9, and returns the URL, the route and the explanation.
    fn restore(old: &OldCluster, url: &str, route: Route, same_subnet: bool) -> (String, Route, String) {
        let new = old.entry_point(url.parse().ok(), route, ip(9), |_| same_subnet).unwrap();
        (new.url.to_string(), new.route, old.explain(&new, ip(9)))
    }

    #[test]
    fn virtual_ip_is_kept_only_on_same_subnet() {
        let old = old("http://10.0.0.100:8080", Some(ip(100)));
        let (url, route, text) = restore(&old, "", Route::Direct, true);
        assert_eq!((url.as_str(), route), ("http://10.0.0.100:8080", Route::VirtualIp(ip(100))));
        assert!(text.contains("will reconnect"), "{text}");
        let (url, route, text) = restore(&old, "", Route::Direct, false);
        assert_eq!((url.as_str(), route), ("http://10.0.0.9:8080", Route::Direct));
        assert!(text.contains("will look for the cluster at http://10.0.0.100:8080, not at"), "{text}");
    }

    #[test]
    fn flags_take_precedence_over_the_backup() {
        let by_ip = old("http://10.0.0.100:8080", Some(ip(100)));
        assert_eq!(restore(&by_ip, "", Route::VirtualIp(ip(200)), true).0, "http://10.0.0.200:8080");
        assert_eq!(restore(&by_ip, "http://10.0.0.9:80", Route::Direct, true).1, Route::Direct);
        let by_name = OldCluster { load_balancer: true, ..old("https://vpn.example.com", None) };
        assert_eq!(restore(&by_name, "", Route::Direct, true).1, Route::LoadBalancer);
        assert_eq!(restore(&by_name, "https://new.example.com", Route::Direct, true).1, Route::Direct);
        let (url, _, text) = restore(&by_name, "", Route::VirtualIp(ip(200)), true);
        assert!(url == "https://vpn.example.com" && text.contains("once that URL leads to 10.0.0.200"), "{text}");
    }

    #[test]
    fn url_in_the_files_is_kept_if_it_can_lead_to_this_machine() {
        let (one, two) = ("https://one.example.com", "https://two.example.com");
        for (reported, own, expected) in [
            (&[one, one][..], "", one),
            (&[one, one], two, one),
            (&[one, two], "", ""),
            (&[one, two], two, two),
            (&[], two, ""),
            (&["http://10.0.0.9:8081"], "", "http://10.0.0.9:8081"),
            (&["http://10.0.0.1:8080"], "", ""),
            (&["http://127.0.0.1:8080"], "", ""),
            (&["http://10.0.0.50:8080"], "", "http://10.0.0.50:8080"),
        ] {
            let urls: Vec<ServerUrl> = reported.iter().map(|url| url.parse().unwrap()).collect();
            let found = old("", None).url_from_files(&urls, ip(9), own.parse().ok().as_ref());
            assert_eq!(found.as_ref().map_or("", ServerUrl::as_str), expected, "{reported:?} {own}");
        }
    }

    #[test]
    fn backup_without_url_lists_old_addresses() {
        let (_, _, text) = restore(&old("", None), "", Route::Direct, true);
        assert!(text.contains("reached at 10.0.0.1, 10.0.0.2."), "{text}");
        let (_, _, text) = restore(&old("", None), "", Route::VirtualIp(ip(1)), true);
        assert!(text.contains("used http://10.0.0.1:8080 will reconnect") && text.contains("at 10.0.0.2."), "{text}");
    }
}
