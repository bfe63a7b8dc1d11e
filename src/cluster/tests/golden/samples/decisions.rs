//! Commands that leave a use count, a transferred node and rejections in the records.

use super::*;

pub fn commands() -> Vec<Command> {
    let (id, prefix, hash) = (NodeId(5), "2c3d4e5f6071", SecretHash::of("counted"));
    let registration = Registration::new(MachineKey([95; 32]), NodeKey([95; 32]), hostinfo("router"), CapVer(142));
    vec![
        Command::CreatePreAuthKey {
            prefix: prefix.into(),
            hash,
            owner: Owner::Tags(tags()),
            reusable: true,
            ephemeral: false,
            expiration: None,
            note: KeyNote { description: "routers".into(), ..KeyNote::default() },
            preapproved: false,
        },
        Command::RegisterWithKey { prefix: prefix.into(), hash, registration },
        Command::SetNodeOwner { id, user: UserId(1) },
        Command::DecideRoutes { id, routes: [route()].into(), approve: true },
        Command::DecideRoutes { id, routes: [route()].into(), approve: false },
        Command::SetNodeApproval { id, approved: false },
        Command::RejectNode { id },
    ]
}
