//! Issuers at which anyone can get a token with any audience, so that only a rule for the owner keeps others out.

use crate::TrustRules;

struct PublicIssuer {
    url: &'static str,
    /// The claims whose value starts with the owner's name or ID. A subject can start with one, as in `repo:acme/web`.
    owner_claims: &'static [&'static str],
    example: &'static str,
}

const GOOGLE: &str = "https://accounts.google.com";

const PUBLIC_ISSUERS: [PublicIssuer; 5] = [
    PublicIssuer {
        url: "https://token.actions.githubusercontent.com",
        owner_claims: &[
            "repo",
            "repository",
            "repository_id",
            "repository_owner",
            "repository_owner_id",
            "workflow_ref",
            "enterprise",
            "enterprise_id",
        ],
        example: "the subject repo:acme/* or the claim rule repository_owner=acme",
    },
    PublicIssuer {
        url: "https://gitlab.com",
        owner_claims: &["project_path", "project_id", "namespace_path", "namespace_id"],
        example: "the subject project_path:acme/* or the claim rule namespace_id=1234",
    },
    PublicIssuer {
        url: GOOGLE,
        owner_claims: &["hd", "google.compute_engine.project_id", "google.compute_engine.project_number"],
        example: "an account's numeric ID as the subject or the claim rule email=*@PROJECT.iam.gserviceaccount.com",
    },
    PublicIssuer {
        url: "https://app.terraform.io",
        owner_claims: &["organization", "terraform_organization_name", "terraform_organization_id"],
        example: "the subject organization:acme:*",
    },
    PublicIssuer {
        url: "https://agent.buildkite.com",
        owner_claims: &["organization", "organization_slug", "organization_id"],
        example: "the subject organization:acme:*",
    },
];

impl TrustRules {
    /// Returns the reason and the fix if these rules accept the tokens of other customers of a public issuer.
    pub fn owner_problem(&self) -> Option<String> {
        let url = self.issuer.trim_end_matches('/');
        let issuer = PUBLIC_ISSUERS.iter().find(|it| it.url.eq_ignore_ascii_case(url))?;
        let names_owner = issuer.pins_owner("sub", &self.subject)
            || self.claims.iter().any(|(claim, pattern)| issuer.pins_owner(claim, pattern));
        (!names_owner).then(|| {
            format!(
                "anyone can get a token from {url}, and neither the subject {:?} nor a claim rule names its owner: use {}",
                self.subject, issuer.example
            )
        })
    }
}

impl PublicIssuer {
    fn pins_owner(&self, claim: &str, pattern: &str) -> bool {
        match (claim, pattern.split_once(':')) {
            ("sub", Some((first, rest))) => self.owner_claims.contains(&first) && has_fixed_owner(rest),
            // A subject without parts is an account's ID.
            ("sub", None) => !pattern.contains('*'),
            ("email", _) if self.url == GOOGLE => pattern.split_once('@').is_some_and(|(name, domain)| {
                !domain.contains('*') && (!name.contains('*') || domain.ends_with(".iam.gserviceaccount.com"))
            }),
            _ => self.owner_claims.contains(&claim) && has_fixed_owner(pattern),
        }
    }
}

/// Returns true if a pattern has no wildcard before its first separator. `acme*` would also match `acme-rival`.
fn has_fixed_owner(pattern: &str) -> bool {
    pattern.split(['/', ':', '@']).next().is_some_and(|owner| !owner.is_empty() && !owner.contains('*'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_issuer_needs_a_rule_for_the_owner() {
        const GITHUB: &str = "https://token.actions.githubusercontent.com";
        for (issuer, subject, rule, is_accepted) in [
            (GITHUB, "*", "", false),
            (GITHUB, "repo:acme*", "", false),
            (GITHUB, "repo:*/web:*", "ref=refs/heads/main", false),
            (GITHUB, "environment:production", "", false),
            (GITHUB, "*", "repository_owner=acme*", false),
            (GITHUB, "*", "repository_owner=acme", true),
            (GITHUB, "repo:acme/*", "", true),
            (GITHUB, "repo:acme@123/web@456:*", "", true),
            ("https://gitlab.com/", "project_path:*", "", false),
            ("https://gitlab.com", "project_path:acme/*", "", true),
            (GOOGLE, "1*", "email=*@gmail.com", false),
            (GOOGLE, "*", "email=ci@*.iam.gserviceaccount.com", false),
            (GOOGLE, "*", "email=*@acme.iam.gserviceaccount.com", true),
            (GOOGLE, "1234567890", "", true),
            ("https://gitlab.example.com", "*", "", true),
        ] {
            let claims = rule.split_once('=').into_iter().map(|(name, it)| (name.to_owned(), it.to_owned())).collect();
            let trust = TrustRules { issuer: issuer.into(), subject: subject.into(), audience: String::new(), claims };
            assert_eq!(trust.owner_problem().is_none(), is_accepted, "{trust:?}");
        }
    }
}
