//! The result of `nodes update-client` for each node.

use crate::cli::table::{Cell, Color, Table, TableStyle};
use quorumscale_state::NodeId;
use serde::{Serialize, Serializer};

/// The results for all selected nodes.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct Report {
    pub nodes: Vec<NodeReport>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NodeReport {
    /// Why the node was not updated, and what to do.
    pub detail: String,
    #[serde(serialize_with = "as_string")]
    pub id: NodeId,
    pub name: String,
    pub previous_version: String,
    pub result: Outcome,
    pub version: String,
    /// Whether a newer version is known to exist.
    #[serde(skip)]
    pub is_outdated: bool,
}

fn as_string<S: Serializer>(id: &NodeId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(id)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Outcome {
    /// The node can be updated.
    Ready,
    /// The update is running, and the command did not wait for it.
    Started,
    Updated,
    /// The update finished without changing the version, and no newer version is known.
    Unchanged,
    /// The node is offline, cannot update itself, or declined.
    Skipped,
    Failed,
    /// The command stopped before the node's batch.
    NotAttempted,
}

impl Outcome {
    const ALL: [Self; 7] =
        [Self::Ready, Self::Started, Self::Updated, Self::Unchanged, Self::Skipped, Self::Failed, Self::NotAttempted];

    fn label(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Started => "started",
            Self::Updated => "updated",
            Self::Unchanged => "unchanged",
            Self::Skipped => "skipped",
            Self::Failed => "failed",
            Self::NotAttempted => "not attempted",
        }
    }

    fn color(self) -> Color {
        match self {
            Self::Ready | Self::Started | Self::Updated => Color::Green,
            Self::Unchanged | Self::Skipped | Self::NotAttempted => Color::Yellow,
            Self::Failed => Color::Red,
        }
    }
}

impl NodeReport {
    /// Describes the result on one line.
    pub fn line(&self) -> String {
        let separator = if self.detail.is_empty() { "" } else { ": " };
        format!("{}: {}{separator}{}", self.name, self.result.label(), self.detail)
    }
}

impl Report {
    pub fn new(nodes: Vec<NodeReport>) -> Self {
        Self { nodes }
    }

    pub fn count(&self, outcome: Outcome) -> usize {
        self.nodes.iter().filter(|node| node.result == outcome).count()
    }

    /// Returns a table followed by the totals.
    pub fn render(&self, style: TableStyle) -> String {
        if self.nodes.is_empty() {
            return "No nodes match the selection".into();
        }
        let mut table = Table::new(&["ID", "Name", "Version", "Result", "Details"]);
        for node in &self.nodes {
            table.row(vec![
                node.id.to_string().into(),
                node.name.as_str().into(),
                node.version.as_str().into(),
                Cell::colored(node.result.label(), node.result.color()),
                node.detail.as_str().into(),
            ]);
        }
        let counts = Outcome::ALL.into_iter().map(|outcome| (self.count(outcome), outcome.label()));
        let totals: Vec<_> =
            counts.filter(|(count, _)| *count > 0).map(|(count, label)| format!("{count} {label}")).collect();
        format!("{}\n{}", table.render(style), totals.join(", "))
    }
}
