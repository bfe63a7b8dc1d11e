//! Frozen programs that use the public API of each release. If one stops compiling, so does a user's program.

/// Stands in for a value. The functions that call it are compiled, but never run.
fn any<T>() -> T {
    unreachable!()
}

macro_rules! implements {
    ($type:ty: $($bounds:tt)*) => {{
        fn check<T: $($bounds)*>() {}
        check::<$type>();
    }};
}

macro_rules! defaults {
    ($($type:ty,)*) => {
        pub fn defaults() -> Vec<String> {
            vec![$(format!("{} = {:?}", stringify!($type), <$type>::default())),*]
        }
    };
}

mod early_paths;
#[allow(warnings, clippy::all, reason = "generated")]
#[rustfmt::skip]
mod v0_3;

#[test]
fn defaults_are_those_of_release_0_3() {
    let (actual, released) = (v0_3::defaults(), include_str!("v0_3.defaults"));
    println!("{}", actual.join("\n"));
    assert_eq!(actual, released.lines().collect::<Vec<_>>());
}
