//! The faults that can be injected.

use crate::sandbox::Capabilities;

macro_rules! faults {
    ($($variant:ident = $name:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Fault { $($variant,)* }

        impl Fault {
            pub const ALL: &[Fault] = &[$(Fault::$variant,)*];

            pub fn name(self) -> &'static str {
                match self { $(Fault::$variant => $name,)* }
            }
        }
    };
}

faults! {
    KillLeader = "SIGKILL the leader",
    KillFollower = "SIGKILL a follower",
    PauseLeader = "SIGSTOP the leader",
    PauseFollower = "SIGSTOP a follower",
    IsolateLeader = "isolate the leader",
    IsolateFollower = "isolate a follower",
    DeafLeader = "drop packets to the leader",
    DeafFollower = "drop packets to a follower",
    MuteLeader = "drop packets from the leader",
    MuteFollower = "drop packets from a follower",
    ClosePort = "block the leader's peer port",
    Bridge = "partial partition",
    Flap = "flapping follower",
    SlowLinks = "slow links",
    LossyLinks = "lossy links",
    FarApart = "distance: 300 ms between all",
    FarLeader = "distance: 300 ms to the leader",
    StallLeader = "distance: isolate the leader",
    SlowDiskLeader = "slow disk on the leader",
    SlowDiskFollower = "slow disk on a follower",
    FullDiskLeader = "full disk on the leader",
    FullDiskFollower = "full disk on a follower",
    ClockLeader = "the leader's clock jumps",
    ClockFollower = "a follower's clock jumps",
    Transfer = "transfer leadership",
    RollingRestart = "rolling restart",
    Members = "add, promote, remove a member",
    MembersKill = "... while the leader is killed",
    MembersLossy = "... over lossy links",
    KillAll = "SIGKILL all",
    StopAll = "stop all, one by one",
    LoseQuorum = "SIGKILL a majority",
    BlackHole = "MTU black hole toward a follower",
    HungDisk = "a follower's disk hangs",
    PeerPortOnly = "only the leader's peer port works",
    FewFiles = "a follower runs out of files",
}

impl Fault {
    pub fn is_possible(self, capabilities: &Capabilities) -> bool {
        use Fault::*;
        match self {
            IsolateLeader | IsolateFollower | DeafLeader | DeafFollower | MuteLeader | MuteFollower | ClosePort
            | Bridge | Flap | SlowLinks | LossyLinks | MembersLossy | BlackHole | PeerPortOnly => capabilities.network,
            SlowDiskLeader | SlowDiskFollower | FullDiskLeader | FullDiskFollower | HungDisk => capabilities.disks,
            FarApart | FarLeader | StallLeader => capabilities.distance.is_some(),
            ClockLeader | ClockFollower => capabilities.clocks,
            _ => true,
        }
    }

    /// Returns true if the fault targets the leader.
    pub fn targets_leader(self) -> bool {
        use Fault::*;
        matches!(
            self,
            KillLeader
                | PauseLeader
                | IsolateLeader
                | DeafLeader
                | MuteLeader
                | ClosePort
                | FarLeader
                | StallLeader
                | SlowDiskLeader
                | FullDiskLeader
                | ClockLeader
                | MembersKill
                | PeerPortOnly
        )
    }

    /// Returns true if the replica keeps responding, so that the fault has to last long. Only the soak test injects these.
    pub fn is_lengthy(self) -> bool {
        use Fault::*;
        matches!(self, BlackHole | HungDisk | PeerPortOnly | FewFiles)
    }

    /// Returns true if the fault starts or stops a process, or may make one exit.
    pub fn changes_processes(self) -> bool {
        use Fault::*;
        self.breaks_quorum()
            || matches!(self, KillLeader | KillFollower | RollingRestart | Members | MembersKill | MembersLossy)
            || matches!(self, FullDiskLeader | FullDiskFollower | FewFiles)
    }

    /// Returns true if the fault removes the quorum, which stops writes.
    pub fn breaks_quorum(self) -> bool {
        matches!(self, Fault::KillAll | Fault::StopAll | Fault::LoseQuorum)
    }

    /// Returns true if the fault may close streams on any replica.
    pub fn affects_all_streams(self) -> bool {
        use Fault::*;
        // A replica that cannot reach the leader stops serving.
        matches!(
            self,
            RollingRestart
                | KillAll
                | StopAll
                | LoseQuorum
                | ClosePort
                | SlowLinks
                | LossyLinks
                | MembersLossy
                | Bridge
        )
    }

    /// Returns true if the fault must not close any stream.
    pub fn affects_no_streams(self) -> bool {
        use Fault::*;
        matches!(self, Transfer | Members | ClockLeader | ClockFollower)
    }
}
