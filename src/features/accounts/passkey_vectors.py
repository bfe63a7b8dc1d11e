#!/usr/bin/env python3
"""Prints passkey_vectors.json, with new keys each time. Requires `pip install fido2`.

Yubico's python-fido2 encodes each response, and its server decides whether the response is valid.
"""

import json
from hashlib import sha256
from importlib.metadata import version

from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.hashes import SHA256
from fido2 import cose
from fido2.server import Fido2Server
from fido2.utils import websafe_encode as encode
from fido2.webauthn import AttestationObject, AttestedCredentialData, AuthenticatorData, CollectedClientData

HOST, ORIGIN, CHALLENGE, ID = "vpn.test", "https://vpn.test", b"example challenge", b"example credential"
SERVER = Fido2Server({"id": HOST, "name": "VPN"}, verify_origin=lambda origin: origin == ORIGIN)
STATE = {"challenge": encode(CHALLENGE), "user_verification": "required"}
FLAG = AuthenticatorData.FLAG
VERIFIED = FLAG.UP | FLAG.UV

ALGORITHMS = [
    (cose.ES256, lambda: ec.generate_private_key(ec.SECP256R1()), [ec.ECDSA(SHA256())]),
    (cose.EdDSA, ed25519.Ed25519PrivateKey.generate, []),
    (cose.RS256, lambda: rsa.generate_private_key(65537, 2048), [padding.PKCS1v15(), SHA256()]),
]
CASES = {
    "plain": {},
    "backed up": {"flags": VERIFIED | FLAG.BE | FLAG.BS},
    "extensions": {"flags": VERIFIED | FLAG.ED, "extensions": {"credProtect": 2}},
    "wrong origin": {"origin": "https://other.vpn.test"},
    "wrong host": {"host": "other.test"},
    "wrong type": {"kind": "payment.get"},
    "user absent": {"flags": FLAG.UV},
    "user unverified": {"flags": FLAG.UP},
}


def parts(kind, credential=b"", origin=ORIGIN, host=HOST, flags=VERIFIED, extensions=None):
    flags |= FLAG.AT if credential else 0
    data = AuthenticatorData.create(sha256(host.encode()).digest(), flags, 0x01020304, credential, extensions)
    return CollectedClientData.create(kind, CHALLENGE, origin), data


def judge(name, verify, *arguments, **fields):
    response = {field: encode(value) for field, value in fields.items()}
    try:
        verify(STATE, *arguments, {"id": encode(ID), "rawId": encode(ID), "type": "public-key", "response": response})
    except ValueError as error:
        return {"name": name, "error": str(error), **response}
    return {"name": name, **response}


def vectors(algorithm, generate, scheme):
    key = generate()
    credential = AttestedCredentialData.create(bytes(16), ID, algorithm.from_cryptography_key(key.public_key()))
    registrations, assertions = [], []

    def add_assertion(name, client, data, signature):
        fields = {"clientDataJSON": client, "authenticatorData": data, "signature": signature}
        assertions.append(judge(name, SERVER.authenticate_complete, [credential], **fields))

    for name, changes in CASES.items():
        client, data = parts(**{"kind": "webauthn.create", "credential": credential, **changes})
        attestation = AttestationObject.create("none", data, {})
        registrations.append(judge(name, SERVER.register_complete, clientDataJSON=client, attestationObject=attestation))
        client, data = parts(**{"kind": "webauthn.get", **changes})
        add_assertion(name, client, data, key.sign(data + client.hash, *scheme))

    client, data = parts("webauthn.get")
    signature = key.sign(data + client.hash, *scheme)
    add_assertion("wrong key", client, data, generate().sign(data + client.hash, *scheme))
    add_assertion("changed counter", client, data[:-1] + b"\0", signature)
    add_assertion("changed client data", client + b" ", data, signature)
    add_assertion("truncated signature", client, data, signature[:-1])
    return {"name": algorithm.__name__, "registrations": registrations, "assertions": assertions}


generator = f"fido2 {version('fido2')}, cryptography {version('cryptography')}"
print(json.dumps({"generator": generator, "algorithms": [vectors(*it) for it in ALGORITHMS]}, indent=1))
