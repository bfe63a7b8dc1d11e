//! Suggests the `tailscale serve` commands and the grant for a service.

use super::types::ServiceSetup;
use quorumscale_state::{ServiceName, ServicePort};

/// Returns the suggestions for a service with these required ports.
pub fn of(name: &ServiceName, ports: &[ServicePort], has_certificates: bool) -> ServiceSetup {
    let allowed: Vec<_> = ports.iter().map(|port| format!("\"{port}\"")).collect();
    let allowed = if allowed.is_empty() { "\"*\"".into() } else { allowed.join(", ") };
    ServiceSetup {
        grant: format!(r#"{{"src": ["autogroup:member"], "dst": ["{name}"], "ip": [{allowed}]}}"#),
        serve_commands: serve_commands(name, ports, has_certificates),
    }
}

/// Returns the commands that serve these ports. Without ports, they serve a web application.
pub fn serve_commands(name: &ServiceName, ports: &[ServicePort], has_certificates: bool) -> Vec<String> {
    let single_tcp_port = |port: &ServicePort| port.to_string().strip_prefix("tcp:")?.parse::<u16>().ok();
    // Only `--tun` serves UDP and ranges, and it cannot be combined with the other modes.
    let Some(mut numbers) = ports.iter().map(single_tcp_port).collect::<Option<Vec<_>>>() else {
        return vec![format!("tailscale serve --service={name} --tun")];
    };
    if numbers.is_empty() {
        numbers.push(if has_certificates { 443 } else { 80 });
    }
    let command = |port: u16| match port {
        80 => format!("tailscale serve --service={name} --http=80 localhost:8080"),
        443 if has_certificates => format!("tailscale serve --service={name} --https=443 localhost:8080"),
        _ => format!("tailscale serve --service={name} --tcp={port} localhost:{port}"),
    };
    numbers.into_iter().map(command).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_match_the_ports() {
        for (ports, has_certificates, expected) in [
            ("", false, "--http=80 localhost:8080"),
            ("", true, "--https=443 localhost:8080"),
            ("tcp:443 tcp:5432", true, "--https=443 localhost:8080; --tcp=5432 localhost:5432"),
            ("tcp:443", false, "--tcp=443 localhost:443"),
            ("tcp:80 udp:53", true, "--tun"),
            ("tcp:80-90", true, "--tun"),
        ] {
            let ports: Vec<ServicePort> = ports.split_whitespace().map(|port| port.parse().unwrap()).collect();
            let commands = serve_commands(&"svc:web".parse().unwrap(), &ports, has_certificates).join("; ");
            assert_eq!(commands.replace("tailscale serve --service=svc:web ", ""), expected);
        }
    }
}
