//! Formats how clients reach the cluster.

use crate::cli::table::{Color, paint};
use quorumscale_cluster::ClusterStatus;

/// Returns the lines of `cluster status` about client access.
pub(super) fn summary(status: &ClusterStatus, color: bool, program: &str) -> String {
    let Some(access) = &status.client_access else { return String::new() };
    let highlight = |text: &str, status_color| paint(text, color.then_some(status_color));
    let mut text = String::new();
    if let Some(address) = &access.virtual_ip {
        let holder = match access.virtual_ip_holder {
            Some(id) => format!("held by replica {id}"),
            None if status.outside.is_some() => "holder unknown, because this replica is cut off".to_owned(),
            None if !super::status::can_write(status) => highlight("not held, because there is no quorum", Color::Red),
            None if access.virtual_ip_candidates.is_empty() => highlight("not held", Color::Red),
            None => highlight("not held yet; a move takes up to 5 seconds", Color::Yellow),
        };
        text += &format!("Virtual IP: {address}, {holder}\n");
        for problem in &access.virtual_ip_problems {
            text += &format!("  {}\n", problem.replace("\"quorumscale ", &format!("\"{program} ")));
        }
    }
    if let Some(risk) = &access.single_point_of_failure {
        text += &format!("{} {risk}\n", highlight("Single point of failure:", Color::Yellow));
    }
    if text.is_empty() { text } else { format!("\n{text}") }
}

/// Returns a warning if clients depend on the replica that is about to be removed or replaced.
pub(super) fn removal_warning(status: &ClusterStatus, id: u64) -> Option<String> {
    let access = status.client_access.as_ref()?;
    if let Some(risk) = access.single_point_of_failure.as_ref().filter(|_| access.depends_on.contains(&id)) {
        return Some(format!(
            "Warning: clients depend on replica {id}. Without it, clients that restart may be locked out. {risk}"
        ));
    }
    let others: Vec<u64> = access.virtual_ip_candidates.iter().copied().filter(|other| *other != id).collect();
    let remaining = match others[..] {
        _ if !access.virtual_ip_candidates.contains(&id) => return None,
        [] => "no replica".to_owned(),
        [only] => format!("only replica {only}"),
        _ => return None,
    };
    Some(format!(
        "Warning: without replica {id}, {remaining} can hold the virtual IP. Set up another replica to hold it."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_cluster::ClientAccess;

    fn status(access: ClientAccess) -> ClusterStatus {
        ClusterStatus { client_access: Some(access), ..ClusterStatus::default() }
    }

    #[test]
    fn removal_warns_about_virtual_ip_candidates() {
        let with = |candidates: &[u64]| ClientAccess { virtual_ip_candidates: candidates.into(), ..Default::default() };
        assert!(removal_warning(&status(with(&[1, 2])), 1).unwrap().contains("only replica 2 can hold"));
        assert_eq!(removal_warning(&status(with(&[1, 2])), 3), None);
        assert_eq!(removal_warning(&status(with(&[1, 2, 3])), 1), None);
    }
}
