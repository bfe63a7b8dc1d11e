//! Serves calls from other servers and from `cluster resize`.

use super::member::Member;
use super::roster::Roster;
use super::size::{InvalidSize, MAX_REPLICAS};
use crate::wire;
use std::sync::{Arc, Weak};
use tonic::{Request, Response, Status};

/// The gRPC service. The references are weak, so a connection that outlives its listener gets no outdated responses.
pub enum PodService {
    Empty(Weak<Roster>),
    Member(Weak<Member>),
}

impl PodService {
    fn pod(&self) -> Result<wire::Pod, Status> {
        match self {
            Self::Empty(roster) => Ok(upgrade(roster)?.describe_empty()),
            Self::Member(member) => Ok(upgrade(member)?.describe()),
        }
    }
}

fn upgrade<T>(weak: &Weak<T>) -> Result<Arc<T>, Status> {
    weak.upgrade().ok_or_else(|| Status::unavailable("the server is starting or stopping"))
}

#[tonic::async_trait]
impl wire::Pods for PodService {
    async fn describe(&self, request: Request<wire::DescribePodRequest>) -> Result<Response<wire::Pod>, Status> {
        if let Self::Empty(roster) = self {
            upgrade(roster)?.add_member(&request.get_ref().member_address);
        }
        self.pod().map(Response::new)
    }

    async fn claim(&self, request: Request<wire::ClaimRequest>) -> Result<Response<wire::ClaimResponse>, Status> {
        let Self::Member(member) = self else { return Err(Status::failed_precondition("the server has no data")) };
        let claimed = upgrade(member)?.claim(request.get_ref()).await;
        let replica = claimed.map_err(|error| Status::failed_precondition(error.to_string()))?;
        Ok(Response::new(wire::ClaimResponse { replica: replica.0 }))
    }

    async fn resize(&self, request: Request<wire::ResizeRequest>) -> Result<Response<wire::Pod>, Status> {
        let replicas = request.get_ref().replicas;
        if replicas > MAX_REPLICAS {
            return Err(Status::invalid_argument(InvalidSize.to_string()));
        }
        let roster = match self {
            Self::Empty(roster) => upgrade(roster)?,
            Self::Member(member) => upgrade(member)?.roster.clone(),
        };
        let (_, size) = roster.pods().ok_or_else(|| Status::failed_precondition("the server is not a pod"))?;
        size.announce((replicas != 0).then_some(replicas));
        self.pod().map(Response::new)
    }
}
