//! Prints the results of a run.

use crate::check::Findings;
use crate::fault::Fault;
use crate::history::{History, Outcome};
use crate::nemesis::Injection;
use crate::objects::SharedObjects;
use crate::streams::{Moved, Streams};
use std::time::Duration;

/// The number of examples to print for each kind of finding.
const EXAMPLES: usize = 5;

/// The data that a run collected.
pub struct Run<'a> {
    pub injections: &'a [Injection],
    pub history: &'a History,
    pub traffic: Option<&'a crate::traffic::Traffic>,
    pub streams: &'a Streams,
    pub shared: &'a SharedObjects,
}

pub fn print(run: &Run, findings: &Findings) {
    println!(
        "\n{:<30} {:>5} {:>11} {:>12} {:>6} {:>8} {:>8} {:>9} {:>6}",
        "fault", "times", "write gap", "traffic gap", "moved", "away", "offline", "elections", "stop"
    );
    for fault in Fault::ALL {
        row(run, *fault);
    }
    println!("* the fault deliberately breaks the quorum");
    let injections = run.injections;
    let spurious: u64 = injections.iter().map(|injection| injection.spurious).sum();
    println!("elections between faults: {spurious}");
    let mut gaps: Vec<Duration> =
        injections_of(injections, Fault::KillLeader).map(|(_, injection)| gap(run, injection)).collect();
    gaps.sort();
    if let Some(last) = gaps.last() {
        let middle = gaps[gaps.len() / 2].as_secs_f64();
        println!("next write after SIGKILL of the leader: p50 {middle:.2} s, longest {:.2} s", last.as_secs_f64());
    }
    let events = run.history.events();
    println!(
        "operations: {} done, {} rejected, {} unknown; {} races for a single-use key; slowest rejection without a quorum: {:.1} s",
        events.count(Outcome::Done),
        events.count(Outcome::Rejected),
        events.count(Outcome::Unknown),
        events.races.len(),
        events.slowest_rejection.as_secs_f64(),
    );
    let (operations, objects) = run.shared.size();
    println!("linearizable: {operations} operations on {objects} shared objects; {} streams", run.streams.count());
    for (kind, list) in findings.all() {
        println!("{kind}: {}", list.len());
        list.iter().take(EXAMPLES).for_each(|one| println!("    {one}"));
    }
    drop(events);
    if let Some(reason) = vacuous(injections, run.history) {
        println!("inconclusive run: {reason}");
    }
}

fn row(run: &Run, fault: Fault) {
    let matching: Vec<(usize, &Injection)> = injections_of(run.injections, fault).collect();
    if matching.is_empty() {
        return;
    }
    let longest = matching.iter().map(|(_, injection)| gap(run, injection)).max().unwrap_or_default();
    let moved: Vec<Moved> = matching.iter().map(|(index, _)| run.streams.during(run.injections, *index)).collect();
    let traffic =
        run.traffic.and_then(|traffic| matching.iter().flat_map(|(_, fault)| traffic.gaps(fault.from, fault.to)).max());
    let away = moved.iter().map(|moved| moved.longest).max().unwrap_or_default();
    let stop = matching.iter().filter_map(|(_, injection)| injection.slowest_stop).max();
    println!(
        "{:<30} {:>5} {:>9.2} s{} {:>11} {:>6} {:>6.2} s {:>8} {:>9} {:>6}",
        fault.name(),
        matching.len(),
        longest.as_secs_f64(),
        if fault.breaks_quorum() { "*" } else { " " },
        traffic.map_or("-".into(), |gap| format!("{:.2} s", gap.as_secs_f64())),
        moved.iter().map(|moved| moved.streams).sum::<usize>(),
        away.as_secs_f64(),
        moved.iter().map(|moved| moved.marks.len()).sum::<usize>(),
        matching.iter().map(|(_, injection)| injection.elections).sum::<u64>(),
        stop.map_or("-".into(), |stop| format!("{:.1} s", stop.as_secs_f64())),
    );
}

/// Returns the injections of this fault that took effect, with their indexes.
fn injections_of(injections: &[Injection], fault: Fault) -> impl Iterator<Item = (usize, &Injection)> {
    injections.iter().enumerate().filter(move |(_, injection)| injection.fault == fault && injection.took_effect)
}

fn gap(run: &Run, injection: &Injection) -> Duration {
    run.history.longest_gap(injection.from, injection.to)
}

/// Returns the reason why a run proves nothing, even without findings, or `None` if it was meaningful.
pub fn vacuous(injections: &[Injection], history: &History) -> Option<&'static str> {
    let took_effect = |injection: &&Injection| injection.took_effect;
    if !injections.iter().any(|injection| took_effect(&injection)) {
        return Some("no fault took effect");
    }
    let events = history.events();
    if events.count(Outcome::Done) == 0 {
        return Some("nothing was written");
    }
    // Each fault must have writes both before and after its start.
    let has_writes = |injection: &Injection| {
        events.acknowledged.iter().any(|at| *at < injection.from)
            && events.acknowledged.iter().any(|at| *at > injection.from)
    };
    if !injections.iter().filter(took_effect).all(has_writes) {
        return Some("no write was acknowledged before or after one of the faults");
    }
    let lasted = injections.iter().map(|injection| injection.to - injection.from).sum::<Duration>();
    (lasted < Duration::from_millis(500)).then_some("the faults lasted less than half a second")
}
