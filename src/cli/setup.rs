//! The `setup` command, which creates the first replica of a cluster, either empty or from a backup.

mod certificates;
mod entry_point;
mod inherit;
mod own_certificate;
mod source;

use super::context::Context;
use super::error::Error;
use super::machine::{self, MachineArgs, ReplicaPaths};
use super::production::{self, ProductionArgs};
use entry_point::{EntryPoint, Route, SERVER_URL, parse_virtual_ip};
use inherit::OldCluster;
use own_certificate::CertificateArgs;
use quorumscale_cluster::backup::{Backup, Restore, RestoreTarget};
use quorumscale_cluster::invite::PEER_PORT;
use quorumscale_config::{Config, NewReplica, TlsFiles};
use quorumscale_state::ReplicaId;
use quorumscale_state::restoration::CopyStatus;
use source::{OpenedBackup, RestoreArgs};
use std::io::ErrorKind;
use std::net::{IpAddr, TcpListener};

pub(super) const EXAMPLES: &[&str] = &["setup -c one/config.yaml --address 127.0.0.8"];

/// A documentation address (RFC 5737), used only to look up this machine's outbound address in the routing table. No
/// packet is sent to it.
const EXTERNAL_ADDRESS: ([u8; 4], u16) = ([192, 0, 2, 1], 9);

#[derive(Debug, clap::Args)]
pub(super) struct Setup {
    #[command(flatten)]
    machine: MachineArgs,
    /// Unused IP address on this machine's subnet that clients connect to; it moves to a healthy replica
    #[arg(long, value_name = "string")]
    virtual_ip: Option<String>,
    /// Indicate that --server-url points to a load balancer in front of all replicas
    #[arg(long)]
    load_balancer: bool,
    /// Restore even if the old cluster still responds
    #[arg(long, requires = "restore")]
    ignore_old_cluster: bool,
    #[command(flatten)]
    restore: RestoreArgs,
    #[command(flatten)]
    purpose: ProductionArgs,
    #[command(flatten)]
    certificate: CertificateArgs,
    #[command(flatten)]
    https: super::https::Choices,
}

impl Setup {
    fn route(&self, address: IpAddr) -> Result<Route, Error> {
        match (&self.virtual_ip, self.load_balancer) {
            (Some(_), true) => {
                Err(Error::message("--virtual-ip and --load-balancer cannot be used together: choose one"))
            }
            (Some(text), false) => parse_virtual_ip(text, address).map(Route::VirtualIp),
            (None, true) => Ok(Route::LoadBalancer),
            (None, false) => Ok(Route::Direct),
        }
    }
}

pub(super) async fn run(context: &mut Context<'_>, setup: &Setup) -> Result<(), Error> {
    let paths = ReplicaPaths::find(context)?;
    let existing = paths.existing_files();
    let is_rehearsal = setup.purpose.is_rehearsal();
    if is_rehearsal && paths.has_data() && !paths.data_dir.join(production::REPORT_FILE).exists() {
        return Err(Error::message(format!(
            "--rehearse would replace the server whose data is in {}: rehearse on another machine",
            paths.data_dir.display()
        )));
    }
    if !existing.is_empty() && !context.globals.force {
        return Err(Error::message(format!(
            "a server is already set up on this machine:\n  {}\nUse --force to replace the configuration and keep a \
             copy of the old one. The existing data stays in use, unless --restore moves it aside. To add this \
             machine to another cluster, run \"quorumscale cluster invite\" on that cluster, then run the printed \
             command here",
            existing.join("\n  ")
        )));
    }
    // This machine's address on the subnet of a virtual IP can be found without a default route.
    let virtual_ip = setup.virtual_ip.as_ref().and_then(|text| text.parse::<IpAddr>().ok());
    let on_subnet = virtual_ip.filter(|ip| quorumscale_client_access::check_virtual_ip(*ip).is_ok());
    let address =
        setup.machine.address(on_subnet.map_or(EXTERNAL_ADDRESS.into(), |ip| (ip, EXTERNAL_ADDRESS.1).into()))?;
    let (url, route) = (setup.machine.server_url()?, setup.route(address)?);
    let entry = if let Some(opened) = setup.restore.open(context).await? {
        if !setup.https.is_empty() {
            return Err(Error::message(
                "the backup has its own domain and DNS provider: change them afterward with \"dns https enable\"",
            ));
        }
        let (replaced, has_url) = (replaced_config(context, &paths), url.is_some());
        let old = OldCluster::of(opened.backup.state(), address, replaced.as_ref().map(|config| &config.server_url));
        let can_hold = |ip| !is_rehearsal && quorumscale_client_access::check_virtual_ip(ip).is_ok();
        let entry = old.entry_point(url, route, address, can_hold)?;
        let certificate = setup.certificate.choose(context, &entry, replaced.as_ref())?;
        if certificate.is_none() && !has_url {
            own_certificate::check_in_backup(opened.backup.state(), &entry.url)?;
        }
        let checks_old_cluster = !setup.ignore_old_cluster && !is_rehearsal;
        // On a machine with a server, --force only confirms replacing it.
        if checks_old_cluster && !existing.is_empty() {
            old.check_stopped(&entry, address)?;
        } else if checks_old_cluster && !context.globals.force {
            entry.check_unused()?;
        }
        // The old cluster can keep running until the new one is confirmed, so this is not an error.
        if let Some(Err(running)) =
            (existing.is_empty() && checks_old_cluster).then(|| old.check_stopped(&entry, address))
        {
            context.warn(&running.to_string());
        }
        if opened.backup.state().can_downgrade() {
            context.warn(production::ENDS_DOWNGRADE);
        }
        let status = setup.purpose.choose(context);
        restore(context, &paths, address, &entry, certificate.as_ref(), opened, status).await?;
        if !is_rehearsal {
            context.eprintln(&old.explain(&entry, address));
        }
        entry
    } else if setup.purpose.is_given() {
        return Err(Error::message("--production and --rehearse need --restore with the backup to restore"));
    } else {
        let was_asked = url.is_none() && route == Route::Direct;
        let choice = match (url, route) {
            (None, Route::Direct) => EntryPoint::ask(context, address)?,
            (url, route) => Some(EntryPoint::new(url, route, address)?),
        };
        create(context, &paths, address, choice, setup, was_asked).await?
    };
    if entry.virtual_ip().is_some() {
        machine::allow_virtual_ip(context, &paths)?;
    }
    machine::start(context, &paths).await
}

/// Prepares a new cluster, or with `--force` reconfigures the existing one.
async fn create(
    context: &mut Context<'_>,
    paths: &ReplicaPaths,
    address: IpAddr,
    choice: Option<EntryPoint>,
    setup: &Setup,
    was_asked: bool,
) -> Result<EntryPoint, Error> {
    let is_explicit = choice.is_some();
    let entry = choice.map_or_else(|| EntryPoint::new(None, Route::Direct, address), Ok)?;
    let has_data = paths.has_data();
    let replaced = replaced_config(context, paths);
    // Existing data stays in use under the same ID.
    let id = replaced.as_ref().filter(|_| has_data).map_or(1, |config| config.cluster.id);
    let own = setup.certificate.choose(context, &entry, replaced.as_ref())?;
    let new = new_replica(id, paths, address, &entry);
    if paths.existing_files().is_empty() {
        check_ports(&new)?;
    }
    if !context.globals.force {
        entry.check_unused()?;
    }
    let mut settings = entry.settings(address);
    if has_data && is_explicit && !settings.contains(SERVER_URL) {
        // A stored URL would take precedence over the one in the new file.
        settings.unset(SERVER_URL);
    }
    let certificates = certificates::choose(context, &setup.https, &entry, was_asked).await?;
    certificates.settings.into_iter().for_each(|(key, value)| settings.set(key, value));
    paths.prepare()?;
    write_config(context, paths, &new, own.as_ref(), certificates.covers_server)?;
    paths.allow_new_cluster()?;
    paths.write_initial_settings(settings)?;
    // An existing cluster keeps its stored settings, which this command cannot see.
    if is_explicit || !has_data {
        context.eprintln(&entry.explain(address));
    }
    Ok(entry)
}

/// Prepares a single-replica cluster from a verified backup.
async fn restore(
    context: &mut Context<'_>,
    paths: &ReplicaPaths,
    address: IpAddr,
    entry: &EntryPoint,
    certificate: Option<&TlsFiles>,
    opened: OpenedBackup,
    status: CopyStatus,
) -> Result<(), Error> {
    let new = new_replica(1, paths, address, entry);
    machine::stop_for(paths, async { check_ports(&new).and_then(|()| paths.prepare()) }).await?;
    if paths.has_data() {
        let moved_to = paths.move_data_aside()?;
        context.eprintln(&format!("Moved the existing data to {}", moved_to.display()));
        certificate.map_or(Ok(()), |files| own_certificate::copy_back(files, &paths.data_dir, &moved_to))?;
    }
    // The old server may have had no public port either.
    let uses_dns = entry.url.is_https()
        && entry.url.ip().is_none()
        && quorumscale_util::outbound::is_private(address)
        && opened.backup.state().stored_setting(quorumscale_config::key::DNS_CHALLENGE_PROVIDER.name()).is_some();
    let config = write_config(context, paths, &new, certificate, uses_dns)?;
    let mut settings = entry.settings(address);
    let notes = inherit::adjust_settings(&mut settings, &opened);
    paths.write_initial_settings(settings)?;
    context.eprintln(&format!("Restoring into {} ...", config.data_dir.display()));
    let report = (status == CopyStatus::Rehearsal).then(|| production::report(&opened.backup));
    let cluster = write_data(opened.backup, &config, status).await?;
    if let Some(report) = report {
        // The report is printed last, by the process that sees the server start.
        let file = config.data_dir.join(production::REPORT_FILE);
        std::fs::write(&file, report + "\n")
            .map_err(|error| Error::message(format!("writing {}: {error}", file.display())))?;
    }
    paths.chown_data()?;
    context.eprintln(&format!("Restored as cluster {cluster}"));
    for note in notes {
        context.eprintln(note);
    }
    Ok(())
}

/// Creates the replica's data, and returns the ID of the new cluster.
async fn write_data(backup: Backup, config: &Config, status: CopyStatus) -> Result<String, Error> {
    let target = RestoreTarget {
        id: ReplicaId(config.cluster.id),
        data_dir: config.data_dir.clone(),
        address: config.cluster.advertise_addr.clone(),
        secret_path: config.cluster.secret_path.clone(),
    };
    let restored = async { Restore::new(backup, target)?.with_status(status).run().await };
    restored
        .await
        .map_err(|error| Error::message(format!("{error}\nFix this, then run the command again with --force")))
}

fn new_replica(id: u64, paths: &ReplicaPaths, address: IpAddr, entry: &EntryPoint) -> NewReplica {
    NewReplica {
        id,
        address,
        peer_port: PEER_PORT,
        server_url: Some(entry.url.clone()),
        virtual_ip: entry.virtual_ip(),
        data_dir: paths.data_dir.clone(),
        unix_socket: paths.unix_socket.clone(),
        peers: Vec::new(),
        is_witness: false,
    }
}

fn write_config(
    context: &mut Context<'_>,
    paths: &ReplicaPaths,
    new: &NewReplica,
    certificate: Option<&TlsFiles>,
    uses_dns: bool,
) -> Result<Config, Error> {
    let challenge = if uses_dns && certificate.is_none() { "tls_letsencrypt_challenge_type: DNS-01\n" } else { "" };
    let config = paths.write_config(context, &(new.first_file_with("quorumscale setup", certificate) + challenge))?;
    context.eprintln(&format!("Wrote {}", paths.config.display()));
    Ok(config)
}

/// Returns the configuration that this command replaces, if there is a valid one.
fn replaced_config(context: &Context<'_>, paths: &ReplicaPaths) -> Option<Config> {
    Some(quorumscale_config::load(Some(&paths.config), &context.environment).ok()?.config)
}

/// Checks that the ports are free, so that the error is reported here and not in the server's log.
fn check_ports(new: &NewReplica) -> Result<(), Error> {
    for address in new.listeners() {
        let Err(error) = TcpListener::bind(address) else { continue };
        let hint = match error.kind() {
            ErrorKind::AddrInUse => "the port is in use; stop the program that is using it",
            ErrorKind::AddrNotAvailable => {
                "the address is not assigned to this machine; specify a local one with --address"
            }
            // The service may be allowed to use a port that this user may not.
            _ => continue,
        };
        return Err(Error::message(format!("cannot listen on {address}: {hint}")));
    }
    Ok(())
}
