//! Pebble on the host outside the tailnet. Funnel and applications share it.

use super::super::lan::{Lan, TIMEOUT, address_of};
use super::super::{Process, eventually};
use super::{OUTSIDE, output_of};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

pub struct Ca {
    process: Process,
    dir: PathBuf,
}

impl Ca {
    pub async fn start(lan: &Lan, dir: &Path, name_server: Ipv4Addr) -> Ca {
        let address = address_of(OUTSIDE);
        let certified = rcgen::generate_simple_self_signed([address.to_string()]).expect("a certificate");
        let config = serde_json::json!({"pebble": {
            "listenAddress": format!("{address}:14000"),
            "managementListenAddress": format!("{address}:15000"),
            "certificate": "pebble.pem",
            "privateKey": "pebble.key",
            "httpPort": 80,
            "tlsPort": 443,
        }});
        let write = |name: &str, text: String| std::fs::write(dir.join(name), text).expect("a file");
        write("pebble.pem", certified.cert.pem());
        write("pebble.key", certified.signing_key.serialize_pem());
        write("pebble.json", config.to_string());

        let mut pebble = lan.command(OUTSIDE);
        pebble.args(["pebble", "-config", "pebble.json", "-dnsserver", &format!("{name_server}:53")]);
        pebble.env("PEBBLE_VA_NOSLEEP", "1").env("PEBBLE_AUTHZREUSE", "0").env("PEBBLE_WFE_NONCEREJECT", "0");
        let ca = Ca { process: Process::start(pebble.current_dir(dir), &dir.join("pebble.log")), dir: dir.into() };

        let mut curl = lan.command(OUTSIDE);
        curl.current_dir(dir).args(["curl", "-fsS", "--noproxy", "*", "--cacert", "pebble.pem", "-o"]).arg(ca.roots());
        curl.arg(format!("https://{address}:15000/roots/0"));
        eventually("pebble serves its root certificate", TIMEOUT, || output_of(&mut curl).is_ok()).await;
        let roots = std::fs::read_to_string(ca.roots()).expect("the root certificate is readable");
        std::fs::write(ca.trusted(), certified.cert.pem() + &roots).expect("a file");
        ca
    }

    pub fn directory_url() -> String {
        format!("https://{}:14000/dir", address_of(OUTSIDE))
    }

    pub fn roots(&self) -> PathBuf {
        self.dir.join("roots.pem")
    }

    /// Returns the file with the root certificate and the certificate of the CA's API.
    pub fn trusted(&self) -> PathBuf {
        self.dir.join("trusted.pem")
    }

    pub fn log(&self) -> String {
        self.process.output()
    }
}
