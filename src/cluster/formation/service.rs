//! Serves calls from other pods and from `cluster resize`.

use super::member::Member;
use super::size::{InvalidSize, MAX_REPLICAS, Size};
use crate::wire;
use quorumscale_state::ReplicaId;
use std::sync::{Arc, Weak};
use tonic::{Request, Response, Status};

/// The gRPC service. The references are weak, so a connection that outlives its listener gets no outdated responses.
pub enum PodService {
    Empty { ordinal: u64, size: Weak<Size> },
    Member(Weak<Member>),
}

impl PodService {
    fn pod(&self) -> Result<wire::Pod, Status> {
        match self {
            Self::Empty { ordinal, size } => {
                Ok(wire::Pod { ordinal: *ordinal, replicas: upgrade(size)?.get(), ..wire::Pod::default() })
            }
            Self::Member(member) => Ok(upgrade(member)?.describe()),
        }
    }
}

fn upgrade<T>(weak: &Weak<T>) -> Result<Arc<T>, Status> {
    weak.upgrade().ok_or_else(|| Status::unavailable("the pod is starting or stopping"))
}

#[tonic::async_trait]
impl wire::Pods for PodService {
    async fn describe(&self, _request: Request<wire::DescribePodRequest>) -> Result<Response<wire::Pod>, Status> {
        self.pod().map(Response::new)
    }

    async fn claim(&self, request: Request<wire::ClaimRequest>) -> Result<Response<wire::ClaimResponse>, Status> {
        let Self::Member(member) = self else { return Err(Status::failed_precondition("the pod has no data")) };
        let claimed = upgrade(member)?.claim(ReplicaId(request.get_ref().replica)).await;
        claimed.map_err(|error| Status::failed_precondition(error.to_string()))?;
        Ok(Response::new(wire::ClaimResponse {}))
    }

    async fn resize(&self, request: Request<wire::ResizeRequest>) -> Result<Response<wire::Pod>, Status> {
        let replicas = request.get_ref().replicas;
        if replicas > MAX_REPLICAS {
            return Err(Status::invalid_argument(InvalidSize.to_string()));
        }
        let announced = (replicas != 0).then_some(replicas);
        match self {
            Self::Empty { size, .. } => upgrade(size)?.announce(announced),
            Self::Member(member) => upgrade(member)?.size.announce(announced),
        }
        self.pod().map(Response::new)
    }
}
