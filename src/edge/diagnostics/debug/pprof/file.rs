//! Encodes profiler samples in the pprof file format.

use super::format::{Function, Kind, Label, Line, Location, Profile, Program, Sample};
use flate2::Compression;
use flate2::write::GzEncoder;
use pprof::{Frames, Symbol};
use prost::Message;
use std::collections::HashMap;
use std::hash::Hash;
use std::io::{self, Write};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The mapping ID of this binary, the only one in the profile.
const PROGRAM: u64 = 1;

/// The start time and duration of a profile.
pub struct Time {
    pub started: SystemTime,
    pub duration: Duration,
}

/// Returns the gzip-compressed profile. `stacks` maps each call stack to its sample count, and `per_second` is the
/// sampling rate.
pub fn write(stacks: &HashMap<Frames, isize>, time: Time, per_second: i32) -> io::Result<Vec<u8>> {
    let mut file = GzEncoder::new(Vec::new(), Compression::fast());
    file.write_all(&profile(stacks, time, per_second).encode_to_vec())?;
    file.finish()
}

fn profile(stacks: &HashMap<Frames, isize>, time: Time, per_second: i32) -> Profile {
    let mut names = Names::default();
    let period = 1_000_000_000 / i64::from(per_second);
    let processor = Kind { name: names.string("cpu"), unit: names.string("nanoseconds") };
    let kinds = vec![Kind { name: names.string("samples"), unit: names.string("count") }, processor];
    let thread = names.string("thread");
    // Merge identical stacks, which the profiler records separately if they were sampled at different times.
    let mut counts = HashMap::<_, i64>::new();
    for (stack, &count) in stacks {
        let locations: Vec<u64> = stack.frames.iter().map(|frame| names.location(frame)).collect();
        *counts.entry((locations, names.string(&stack.thread_name))).or_default() += count as i64;
    }
    let samples = counts.into_iter().map(|((locations, text), count)| {
        let labels = vec![Label { name: thread, text }];
        Sample { locations, values: vec![count, count * period], labels }
    });
    let samples = samples.collect();
    let path = std::env::current_exe().unwrap_or_default();
    let program = Program { id: PROGRAM, path: names.string(&path.to_string_lossy()), has_functions: true };
    Profile {
        kinds,
        samples,
        programs: vec![program],
        locations: names.locations.all(|id, lines| Location { id, program: PROGRAM, lines }),
        functions: names.functions.all(|id, [name, symbol, file]| Function { id, name, symbol, file }),
        strings: names.strings.all(|_, string| string),
        time_nanos: nanoseconds(time.started.duration_since(UNIX_EPOCH).unwrap_or_default()),
        duration_nanos: nanoseconds(time.duration),
        period_kind: Some(processor),
        period,
    }
}

fn nanoseconds(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}

/// The strings, functions and locations that the profile refers to by index.
struct Names {
    strings: Numbered<String>,
    /// The name, symbol and file of each function.
    functions: Numbered<[i64; 3]>,
    locations: Numbered<Vec<Line>>,
}

impl Default for Names {
    fn default() -> Self {
        let mut strings = Numbered::default();
        strings.number(String::new());
        Self { strings, functions: Numbered::default(), locations: Numbered::default() }
    }
}

impl Names {
    /// Interns a string and returns its index. Strings are numbered from 0, and everything else from 1.
    fn string(&mut self, string: &str) -> i64 {
        self.strings.number(string.to_owned()) as i64 - 1
    }

    fn location(&mut self, frame: &[Symbol]) -> u64 {
        let lines = frame.iter().map(|symbol| self.line(symbol)).collect();
        self.locations.number(lines)
    }

    fn line(&mut self, symbol: &Symbol) -> Line {
        let file = symbol.filename.as_ref().map(|file| file.to_string_lossy().into_owned()).unwrap_or_default();
        let names = [self.string(&symbol.name()), self.string(&symbol.sys_name()), self.string(&file)];
        Line { function: self.functions.number(names), number: symbol.lineno().into() }
    }
}

/// Interns values, numbering them from 1.
struct Numbered<T>(HashMap<T, u64>);

impl<T> Default for Numbered<T> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<T: Hash + Eq> Numbered<T> {
    fn number(&mut self, value: T) -> u64 {
        let next = self.0.len() as u64 + 1;
        *self.0.entry(value).or_insert(next)
    }

    /// Returns all interned values, ordered by their assigned numbers.
    fn all<R>(self, make: impl Fn(u64, T) -> R) -> Vec<R> {
        let mut all: Vec<(T, u64)> = self.0.into_iter().collect();
        all.sort_unstable_by_key(|(_, number)| *number);
        all.into_iter().map(|(value, number)| make(number, value)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn symbol(name: &str) -> Symbol {
        Symbol { name: Some(name.into()), addr: None, lineno: Some(7), filename: None }
    }

    fn stack(functions: &[&str], seconds: u64) -> Frames {
        Frames {
            frames: functions.iter().map(|name| vec![symbol(name)]).collect(),
            thread_name: "worker".into(),
            thread_id: 1,
            sample_timestamp: UNIX_EPOCH + Duration::from_secs(seconds),
        }
    }

    #[test]
    fn profile_sums_stacks_and_names_functions() {
        let stacks = HashMap::from([
            (stack(&["_ZN4raft5write17h0123456789abcdefE", "main"], 1), 1),
            (stack(&["_ZN4raft5write17h0123456789abcdefE", "main"], 2), 1),
            (stack(&["main"], 3), 5),
        ]);
        let profile = profile(&stacks, Time { started: UNIX_EPOCH, duration: Duration::from_secs(4) }, 100);
        let text = |index: i64| profile.strings[index as usize].as_str();
        assert_eq!(text(0), "", "the format requires an empty first string");
        assert_eq!(profile.kinds.iter().map(|kind| text(kind.name)).collect::<Vec<_>>(), ["samples", "cpu"]);
        let named = |location: &u64| {
            let line = profile.locations[*location as usize - 1].lines[0];
            text(profile.functions[line.function as usize - 1].name)
        };
        let mut samples: Vec<_> = profile
            .samples
            .iter()
            .map(|sample| {
                assert_eq!((text(sample.labels[0].name), text(sample.labels[0].text)), ("thread", "worker"));
                (sample.locations.iter().map(named).collect::<Vec<_>>(), sample.values.clone())
            })
            .collect();
        samples.sort();
        let expected = [(vec!["main"], vec![5, 50_000_000]), (vec!["raft::write", "main"], vec![2, 20_000_000])];
        assert_eq!(samples, expected);
    }
}
