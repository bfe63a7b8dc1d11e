use super::*;
use futures::FutureExt;
use std::sync::{Arc, mpsc};

fn compute(time: Duration) {
    let end = cpu_time() + time;
    while cpu_time() < end {}
}

#[tokio::test]
async fn stuck_tailnet_holds_one_thread() {
    let (stuck, other, mut releases) = (Account::hosted(1), Account::hosted(2), Vec::new());
    let start = |_| {
        let (release, released) = mpsc::channel::<()>();
        releases.push(release);
        stuck.run(async move { _ = released.recv() }.boxed())
    };
    let tasks: Vec<_> = (0..1000).map(start).collect();
    let nested = async { tokio::spawn(inherit(async { count_refusal("nested") })).await.unwrap() };
    other.run(nested.boxed()).await;
    assert_eq!(other.take_usage().refusals["nested"], 1);
    drop(releases);
    futures::future::join_all(tasks).await;
}

#[tokio::test]
async fn expensive_work_lowers_the_priority_and_uses_up_the_quota() {
    let account = Account::hosted(1);
    let thread = async || account.run(async { std::thread::current().name().unwrap().to_owned() }.boxed()).await;
    assert_eq!((&*thread().await, account.check_expensive(1)), ("tailnet", Ok(())));
    account.charging(|| compute(Duration::from_millis(600)));
    assert_eq!((&*thread().await, account.check_expensive(1)), ("tailnet-busy", Ok(())));
    assert!(account.take_usage().cpu_micros >= 600_000);
    account.charge_expensive(Duration::from_secs(2));
    assert!(account.check_expensive(1).is_err() && account.check_expensive(10).is_ok());
}

#[test]
fn expensive_work_is_paced_before_it_is_refused() {
    let account = Account::hosted(1);
    account.check_expensive(10).unwrap();
    for (seconds, pause) in [(1, 0), (5, 500)] {
        account.charge_expensive(Duration::from_secs(seconds));
        assert_eq!((account.check_expensive(10), account.pause_before_expensive().as_millis()), (Ok(()), pause));
    }
}

#[tokio::test]
async fn lane_survives_a_panic() {
    let account = Account::hosted(1);
    assert!(tokio::spawn(account.run::<()>(async { panic!("a bug") }.boxed())).await.unwrap_err().is_panic());
    assert_eq!(account.run(async { 7 }.boxed()).await, 7);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn slow_lock_frees_the_only_worker() {
    let (lock, (release, released)) = (Arc::new(SlowLock::default()), mpsc::channel());
    let (first, second) = (lock.clone(), lock.clone());
    let holder = tokio::spawn(async move {
        let _guard = first.lock();
        first.run_slow(move || released.recv_timeout(Duration::from_secs(30)))
    });
    let waiter = tokio::spawn(async move { drop(second.lock()) });
    tokio::spawn(async move { release.send(7) });
    assert_eq!(holder.await.unwrap(), Ok(7));
    waiter.await.unwrap();
    lock.ready().await;
}
