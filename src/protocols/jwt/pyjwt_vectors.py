#!/usr/bin/env python3
"""Prints pyjwt_vectors.json, with new keys each time. Requires `pip install 'pyjwt[crypto]'`.

PyJWT encodes the keys, signs each token and decides whether the token is valid.
"""

import json
import time
from importlib.metadata import version

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

NOW, ISSUER, AUDIENCE = int(time.time()), "https://idp.test", "vpn"
CURVES = {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}
keys, tokens = {}, []


def generate(algorithm):
    if algorithm in CURVES:
        return ec.generate_private_key(CURVES[algorithm]())
    return ed25519.Ed25519PrivateKey.generate() if algorithm == "EdDSA" else rsa.generate_private_key(65537, 2048)


def sign(algorithm, key, **changes):
    claims = {"iss": ISSUER, "aud": AUDIENCE, "exp": NOW + 3600, **changes}
    claims = {name: value for name, value in claims.items() if value is not None}
    return jwt.encode(claims, key, algorithm, {"kid": algorithm})


def add(algorithm, name, token):
    vector = {"name": f"{algorithm}, {name}", "token": token}
    try:
        key = jwt.PyJWK(keys[algorithm])
        jwt.decode(token, key, [algorithm], {"require": ["exp"]}, issuer=ISSUER, audience=AUDIENCE)
    except jwt.InvalidTokenError as error:
        vector["error"] = type(error).__name__
    tokens.append(vector)


for algorithm in ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", *CURVES, "EdDSA"]:
    key = generate(algorithm)
    public = jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True)
    keys[algorithm] = {**public, "kid": algorithm, "alg": algorithm}
    token = sign(algorithm, key)
    add(algorithm, "plain", token)
    add(algorithm, "wrong key", sign(algorithm, generate(algorithm)))
    changed = sign(algorithm, key, sub="8").rpartition(".")[0]
    add(algorithm, "changed payload", f"{changed}.{token.rpartition('.')[2]}")

# Claims don't depend on the algorithm, so these cases use only the last one.
for name, changes in {
    "several audiences": {"aud": ["other", AUDIENCE]},
    "fractional times": {"exp": NOW + 3600.5, "nbf": NOW - 0.5},
    "wrong issuer": {"iss": ISSUER + "/"},
    "wrong audience": {"aud": "vpn2"},
    "wrong audiences": {"aud": ["a", "b"]},
    "expired": {"exp": NOW},
    "not valid yet": {"nbf": NOW + 1800},
    "no issuer": {"iss": None},
    "no audience": {"aud": None},
    "no expiry": {"exp": None},
}.items():
    add(algorithm, name, sign(algorithm, key, **changes))

generator = f"PyJWT {version('pyjwt')}, cryptography {version('cryptography')}"
print(json.dumps({"generator": generator, "now": NOW, "keys": list(keys.values()), "tokens": tokens}, indent=1))
