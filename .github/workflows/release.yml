# Publishes a release for a tag such as v0.1.0. The tag must match the version in Cargo.toml.
# The secret RELEASE_KEY and the variable RELEASE_PUBLIC_KEY are the files from "minisign -G -W".
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    container:
      image: rust:1.100-bookworm
      # The suites create network namespaces, loop devices and containers.
      options: --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade suite builds the previous release.
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/clients/go.mod
      - uses: actions/setup-node@v5
        with:
          node-version-file: tests/console/package.json
      - uses: mamba-org/setup-micromamba@v2
      - name: make test, make check-all
        run: |
          git config --global --add safe.directory "$PWD"
          make test
          make check-all

  build:
    runs-on: ubuntu-latest
    # Build on the oldest supported Debian release, so that the binary runs with its glibc and all newer ones.
    container:
      image: rust:1.100-bookworm
      # The training workload for profile-guided optimization creates network namespaces.
      options: --privileged
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/clients/go.mod
      - uses: actions/setup-node@v5
        with:
          node-version-file: tests/console/package.json
      - name: Check that the tag matches the version
        run: grep -qx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: make release
        env:
          RELEASE_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
          SECRET_KEY: ${{ secrets.RELEASE_KEY }}
          PUBLIC_KEY: ${{ vars.RELEASE_PUBLIC_KEY }}
        run: |
          git config --global --add safe.directory "$PWD"
          (umask 077 && printf '%s\n' "${SECRET_KEY:?}" >"$RUNNER_TEMP/release.key")
          printf '%s\n' "${PUBLIC_KEY:?}" >"$RUNNER_TEMP/release.pub"
          unset SECRET_KEY
          RELEASE_KEY=$RUNNER_TEMP/release.key make release PGO=1
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/release-*/
          if-no-files-found: error

  publish:
    needs: [check, build]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: release
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes release/*
