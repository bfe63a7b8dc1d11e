//! The text output of the `services` commands.

use crate::cli::table::{Cell, Color, Table, TableStyle};
use quorumscale_api::types::{HostApproval, HostState, Service, ServiceHost, ServiceList};

/// The settings that the output depends on.
pub(super) struct Style {
    /// The start of a suggested command.
    pub(super) program: String,
    pub(super) table: TableStyle,
}

impl Style {
    /// Returns the output of `services create`.
    pub(super) fn created(&self, service: &Service) -> String {
        let names = [service.dns_name.clone()].into_iter().filter(|name| !name.is_empty());
        let names: Vec<_> = names.chain(service.addresses.iter().cloned()).collect();
        format!("Service {} created: {}\n\n{}", service.name, names.join(", "), self.setup(service))
    }

    /// Returns the output of `services list`.
    pub(super) fn list(&self, list: &ServiceList) -> String {
        let mut table = Table::new(&["Name", "Addresses", "Ports", "Tags", "Status", "Hosts"]);
        for service in &list.services {
            let host = |host: &ServiceHost| format!("{} ({})", host.name, state(host.state).0);
            table.row(vec![
                service.name.as_str().into(),
                Cell::list(&service.addresses),
                Cell::list(&service.ports),
                Cell::list(&service.tags),
                status(service),
                Cell::list(&service.hosts.iter().map(host).collect::<Vec<_>>()),
            ]);
        }
        let mut lines = vec![table.render(self.table)];
        let program = &self.program;
        for service in &list.services {
            lines.extend(self.notes(service));
            if service.hosts.is_empty() {
                let name = &service.name;
                lines.push(format!("{name} has no hosts.\n  For instructions, run: {program} services get {name}"));
            }
        }
        for undefined in &list.undefined {
            let (name, nodes) = (&undefined.name, undefined.nodes.join(", "));
            lines.push(format!(
                "{name} is advertised by {nodes}, but does not exist.\n  Run: {program} services create {name}"
            ));
        }
        lines.join("\n")
    }

    /// Returns the output of `services get`.
    pub(super) fn details(&self, service: &Service) -> String {
        let annotations: Vec<_> = service.annotations.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let texts =
            [("Display name", &service.display_name), ("DNS name", &service.dns_name), ("Comment", &service.comment)];
        let lists = [
            ("Addresses", &service.addresses),
            ("Ports", &service.ports),
            ("Tags", &service.tags),
            ("Annotations", &annotations),
        ];
        let mut fields = Table::new(&["Field", "Value"]);
        fields.row(vec!["Name".into(), service.name.as_str().into()]);
        fields.row(vec!["Status".into(), status(service)]);
        for (label, text) in texts.into_iter().filter(|(_, text)| !text.is_empty()) {
            fields.row(vec![label.into(), text.as_str().into()]);
        }
        for (label, items) in lists.into_iter().filter(|(_, items)| !items.is_empty()) {
            fields.row(vec![label.into(), Cell::list(items)]);
        }
        let rest = match service.hosts.is_empty() {
            true => self.setup(service),
            false => self.with_notes(host_table(service).render(self.table), service),
        };
        format!("{}\n{rest}", fields.render(self.table))
    }

    /// Returns the output of `services rebalance`.
    pub(super) fn rebalanced(&self, service: &Service) -> String {
        format!("Service {} rebalanced\n\n{}", service.name, host_table(service).render(self.table))
    }

    /// Appends a note for each host that has no clients.
    pub(super) fn with_notes(&self, text: String, service: &Service) -> String {
        [text].into_iter().chain(self.notes(service)).collect::<Vec<_>>().join("\n")
    }

    fn notes(&self, service: &Service) -> Vec<String> {
        let warnings = service.warnings.iter().map(|warning| format!("Warning: {warning}"));
        warnings.chain(service.hosts.iter().filter_map(|host| self.note(service, host))).collect()
    }

    /// Returns the reason that a host has no clients, and the next step.
    pub(super) fn note(&self, service: &Service, host: &ServiceHost) -> Option<String> {
        let next_step = host.next_step.replace(": quorumscale ", &format!(": {} ", self.program));
        (!host.reason.is_empty()).then(|| format!("{} on {}: {}\n  {next_step}", service.name, host.name, host.reason))
    }

    /// Returns the steps that put a service to use.
    fn setup(&self, service: &Service) -> String {
        let Service { name, setup, .. } = service;
        format!(
            "1. On each host, which must be a tagged node, run this with the address of your application:\n     {}\n\
             2. Approve each host, unless autoApprovers.services in the policy does so:\n     \
             {} services approve {name} -i NODE_ID\n\
             3. Unless the policy already allows access, add this to its \"grants\":\n     {}",
            setup.serve_commands.join("\n     "),
            self.program,
            setup.grant,
        )
    }
}

fn host_table(service: &Service) -> Table {
    let mut table = Table::new(&["ID", "Host", "State", "Approval", "Ports", "Clients"]);
    for host in &service.hosts {
        let (label, color) = state(host.state);
        let approval = match host.approval {
            HostApproval::None | HostApproval::Rejected => "",
            HostApproval::Auto => "policy",
            HostApproval::Manual => "admin",
        };
        table.row(vec![
            host.node_id.as_str().into(),
            host.name.as_str().into(),
            Cell::colored(label, color),
            approval.into(),
            Cell::list(&host.ports),
            host.clients.map(|count| count.to_string()).unwrap_or_default().into(),
        ]);
    }
    table
}

fn status(service: &Service) -> Cell {
    let serving = service.hosts.iter().filter(|host| host.state == HostState::Serving).count();
    match service.hosts.len() {
        0 => Cell::colored("no hosts", Color::Yellow),
        total => Cell::good(format!("{serving} of {total} serving"), serving > 0),
    }
}

fn state(state: HostState) -> (&'static str, Color) {
    match state {
        HostState::Serving => ("serving", Color::Green),
        HostState::NeedsApproval => ("needs approval", Color::Yellow),
        HostState::NotAdvertised => ("not advertised", Color::Yellow),
        HostState::Draining => ("draining", Color::Yellow),
        HostState::Rejected => ("rejected", Color::Red),
        HostState::NoAccess => ("no access", Color::Red),
        HostState::MissingPorts => ("missing ports", Color::Red),
        HostState::Offline => ("offline", Color::Red),
        HostState::Unresponsive => ("unresponsive", Color::Red),
    }
}
