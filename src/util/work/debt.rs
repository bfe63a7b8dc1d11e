//! Charges work to tokio's budget for a task. tokio only counts reads, however much work each of them causes.

use std::task::{Context, Poll, ready};
use tokio::task::coop;

/// The units of the task's budget to spend before more input is taken.
#[derive(Default)]
pub struct Debt(usize);

impl Debt {
    pub fn add(&mut self, units: usize) {
        self.0 += units;
    }

    /// Spends the units. If the budget runs out first, the task yields and is woken again.
    pub fn poll_repay(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self.0 > 0 {
            ready!(coop::poll_proceed(cx)).made_progress();
            self.0 -= 1;
        }
        Poll::Ready(())
    }
}
