//! Checks the subnet router, exit node or service host that a connection depends on.

use super::context::Context;
use super::destination::{Destination, Way};
use super::question::Traffic;
use super::types::{Finding, FindingCode, Stage};
use crate::nodes::health::NodeHealth;
use ipnet::IpNet;
use quorumscale_state::{HostHealth, Node, Service, ServicePort, ServicePorts};
use std::net::IpAddr;

/// The code of the client's warning about the kernel's IP forwarding.
const FORWARDING_OFF: &str = "ip-forwarding-off";

pub fn check(context: &Context, traffic: &Traffic, destination: &Destination) -> Finding {
    match &destination.way {
        Way::Node(node) => Stage::Route.passed(format!("{} is a node, so no route is needed.", node.given_name)),
        Way::Nowhere(finding) => finding.clone(),
        Way::Router { router, route, is_received } => check_route(context, router, *route, *is_received),
        Way::Service { service, host: Some(host) } => check_port(context, service, host, traffic),
        Way::Service { service, host: None } => missing_host(context, service),
    }
}

fn check_route(context: &Context, router: &Node, route: IpNet, is_received: bool) -> Finding {
    let (name, source, is_exit) = (&router.given_name, &context.source.given_name, route.prefix_len() == 0);
    if is_received {
        return Stage::Route.passed(match is_exit {
            true => format!("{source} uses the exit node {name}."),
            false => format!("{name} routes {route}.{}", regional_choice(context, router, route)),
        });
    }
    let finding = if !context.may_inspect(router) || !router.hostinfo.routable_ips.contains(&route) {
        let text = format!("{source} uses {name} as its exit node, but {name} is not available as one.");
        let fix = format!("Run \"tailscale set --exit-node=\" on {source}, or select another one.");
        Stage::Route.failed(FindingCode::ExitNodeUnavailable, text).with_fix(fix)
    } else if !router.approved_routes.contains(&route) {
        let status = if router.rejected_routes.contains(&route) { "was rejected" } else { "is not approved" };
        let fix = context.admin_fix("approve it", &format!("nodes approve-routes -i {} --add -r {route}", router.id));
        Stage::Route
            .failed(FindingCode::RouteNotApproved, format!("The route {route} of {name} {status}."))
            .with_fix(fix)
    } else {
        let text = format!("The route {route} of {name} is approved, but {source} does not receive it.");
        let fix = context.admin_fix("see who may use it", &format!("policy explain route {route} {name}"));
        Stage::Route.failed(FindingCode::NoRoute, text).with_fix(fix)
    };
    finding.at(router)
}

/// Explains which of a route's routers regional routing has chosen. Returns nothing if it had no choice to make.
fn regional_choice(context: &Context, router: &Node, route: IpNet) -> String {
    let Context { view, regional_routers, source, .. } = context;
    let routers: Vec<_> = view.routers(route).collect();
    if regional_routers.is_empty() || routers.len() < 2 || routers.contains(&source.id) {
        return String::new();
    }
    match regional_routers.contains(router.id) && router.hostinfo.preferred_derp == source.hostinfo.preferred_derp {
        true => format!(" It has the same home relay as {}.", source.given_name),
        false => format!(" No router with the same home relay as {} is available.", source.given_name),
    }
}

/// Returns a finding if a router reports that its kernel does not forward packets.
pub fn forwarding(router: &Node, health: &NodeHealth, address: IpAddr) -> Option<Finding> {
    health.warnings.iter().find(|warning| warning.code == FORWARDING_OFF)?;
    let name = &router.given_name;
    // The client raises one warning for both address families.
    let has_one_family = router.hostinfo.routable_ips.iter().all(|route| route.addr().is_ipv4() == address.is_ipv4());
    let finding = match has_one_family {
        true => Stage::Route.failed(FindingCode::ForwardingOff, format!("IP forwarding is off on {name}.")),
        false => Finding {
            code: Some(FindingCode::ForwardingOff),
            ..Stage::Route.unknown(format!("IP forwarding is off on {name} for IPv4, IPv6 or both."))
        },
    };
    let fix = format!("Run \"sysctl -w net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1\" on {name}.");
    Some(finding.with_fix(fix).at(router))
}

fn check_port(context: &Context, service: &Service, host: &Node, traffic: &Traffic) -> Finding {
    let (name, host_name) = (&service.name, &host.given_name);
    let served = context.view.advertised_service(host.id, name).map_or(&[][..], |advertised| &advertised.ports);
    // A host of a service without validation can forward ports that it does not advertise.
    let wanted = traffic.port().filter(|_| service.spec.ports != ServicePorts::DoNotValidate);
    let is_missing = |port: &String| {
        ServicePorts::Required(port.parse::<ServicePort>().into_iter().collect()).missing_from(served).count() > 0
    };
    match wanted.filter(is_missing) {
        None => Stage::Route.passed(format!("{host_name} hosts {name} for {}.", context.source.given_name)),
        Some(port) => {
            let ports = service.spec.ports.to_strings().join(", ");
            let fix = format!("Use one of the service's ports ({ports}), or serve this one on its hosts.");
            Stage::Route
                .failed(FindingCode::PortNotServed, format!("{name} is not served on {port}."))
                .with_fix(fix)
                .at(host)
        }
    }
}

/// Describes the host that is closest to serving the service.
fn missing_host(context: &Context, service: &Service) -> Finding {
    let name = &service.name;
    let none = Stage::Route.failed(FindingCode::NoServiceHost, format!("{name} has no available host."));
    if context.member.is_some() {
        return none.with_fix("Ask an admin to check the service.");
    }
    let statuses = context.view.service_host_statuses(service);
    let closest = statuses.iter().max_by_key(|status| status.health as u8);
    let Some((health, host)) = closest.and_then(|status| Some((status.health, context.view.node(status.node)?))) else {
        return none.with_fix(format!("Run \"tailscale serve --service={name}\" on a tagged node."));
    };
    let host_name = &host.given_name;
    let details = context.admin_fix("see its hosts", &format!("services get {name}"));
    let (code, reason, fix) = match health {
        HostHealth::NotApproved => (
            FindingCode::HostNotApproved,
            "is not approved",
            context.admin_fix("approve it", &format!("services approve {name} -i {}", host.id)),
        ),
        HostHealth::Draining => (
            FindingCode::HostDraining,
            "is draining",
            format!("Run \"tailscale serve advertise {name}\" on {host_name}."),
        ),
        HostHealth::NoAccess => (FindingCode::NoServiceHost, "has no access to the tailnet", details),
        HostHealth::NotAdvertised => (FindingCode::NoServiceHost, "does not advertise it", details),
        HostHealth::MissingPorts => (FindingCode::NoServiceHost, "does not serve all of its ports", details),
        HostHealth::Offline | HostHealth::Unresponsive | HostHealth::Healthy => {
            (FindingCode::NoServiceHost, "is offline", details)
        }
    };
    Stage::Route.failed(code, format!("{name} has no available host: {host_name} {reason}.")).with_fix(fix).at(host)
}
