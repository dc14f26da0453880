# Publishes a release when a tag such as v1.0.0 is pushed. docs/releasing.md lists the secret and the variables that it needs.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

concurrency: release

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  dependencies:
    runs-on: ubuntu-24.04
    container: rust:1.100-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install cargo-deny
        run: cargo install --locked --version 0.19.0 cargo-deny
      - name: Check advisories, licences and sources
        run: cargo deny --locked check --config .config/deny.toml advisories licenses sources

  long-tier:
    runs-on: ubuntu-24.04
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces and boot systemd. They also kill processes, whose orphans an init must reap.
      options: --privileged --init
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The upgrade tests build earlier releases.
          fetch-depth: 0
      # The checkout belongs to the runner's user, but the container runs as root.
      - name: Let git read the checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check the tag
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # scripts/test installs Node.js, mdBook and the S3 servers with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # .ci/run calls scripts/test with fixed random seeds.
      - name: Run the long tier
        run: |
          rustup component add clippy rustfmt
          .ci/run all
      - uses: actions/upload-artifact@v6
        with:
          name: long-tier-passed
          path: target/long-tier-passed
          if-no-files-found: error

  # The apt repository is replaced as a whole, so it needs the packages to which a station may want to go back.
  previous:
    runs-on: ubuntu-24.04
    steps:
      - name: Download the server packages of the last five releases
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          mkdir previous
          releases=$(gh release list --exclude-drafts --exclude-pre-releases --limit 1000 --json tagName --jq '.[].tagName')
          earlier=$(printf '%s\n' "$releases" "$GITHUB_REF_NAME" | grep -E '^v[0-9.]+$' | sort --version-sort |
            awk -v tag="$GITHUB_REF_NAME" '$0 == tag { found = 1 } !found' | tail -n 5)
          for tag in $earlier; do gh release download "$tag" --pattern 'autoradio-server_*.deb' --dir previous; done
          echo "$earlier" >previous/tags
      - uses: actions/upload-artifact@v6
        with:
          name: previous
          path: previous
          compression-level: 0

  build:
    needs: [dependencies, long-tier, previous]
    runs-on: ubuntu-24.04
    # The programs need the glibc that they were linked with, so build on the oldest supported Debian.
    container: rust:1.100-bookworm
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The checkout belongs to the runner's user, but the container runs as root.
      - name: Let git read the checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/download-artifact@v7
        with:
          name: long-tier-passed
          path: target
      - uses: actions/download-artifact@v7
        with:
          name: previous
          path: target/previous
      # scripts/build-manual installs mdBook with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # The dependencies' build scripts run before the signing key is present.
      - name: Compile
        run: |
          scripts/build-manual --prepare
          scripts/release --compile-only
      - name: Import the signing key
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          gpg --batch --import <<<"${SIGNING_KEY:?set the secret SIGNING_KEY}"
          gpg --list-secret-keys --with-colons | awk -F: '$1 == "fpr" && !seen++ { print "AUTORADIO_APT_KEY=" $10 }' >>"$GITHUB_ENV"
      - name: Make the artifacts
        env:
          APT_URL: ${{ vars.APT_URL }}
        run: |
          previous=target/previous
          if ! grep --quiet . target/previous/tags; then
            echo "::warning::no earlier release is published here, so the apt repository has only this version"
            previous=none
          fi
          scripts/release --url "${APT_URL:?set the variable APT_URL}" --previous "$previous" target/artifacts
      - name: Check the packages
        run: |
          . scripts/need
          need_apt lintian
          lintian --allow-root --display-info --fail-on error,warning,info target/artifacts/*.deb
      - uses: actions/upload-artifact@v6
        with:
          name: downloads
          path: |
            target/artifacts
            !target/artifacts/apt
          compression-level: 0
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/artifacts/apt

  downloads:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: downloads
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --title "autoradio ${GITHUB_REF_NAME#v}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)." ./*

  # A later release of an older series must not replace the apt repository and its manual, or the image's tag "latest".
  newest:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    outputs:
      tag: ${{ steps.find.outputs.tag }}
    steps:
      - id: find
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tags=$(gh api --paginate "repos/$GITHUB_REPOSITORY/tags" --jq '.[].name')
          echo "tag=$(grep -E '^v[0-9.]+$' <<<"$tags" | sort --version-sort | tail -n 1)" >>"$GITHUB_OUTPUT"

  apt:
    needs: [build, newest]
    if: needs.newest.outputs.tag == github.ref_name
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment: github-pages
    steps:
      - uses: actions/deploy-pages@v5

  image:
    needs: [build, newest]
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: downloads
          path: target/artifacts
      - name: Unpack the programs
        run: |
          for architecture in amd64 arm64; do
            mkdir -p "target/image/out/$architecture"
            tar --extract --strip-components=1 --directory "target/image/out/$architecture" \
              --file target/artifacts/autoradio-*-linux-"$architecture".tar.xz
          done
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      # The named context replaces the Dockerfile's build stage, so nothing is compiled again.
      - name: Build and push the image
        env:
          IMAGE: ${{ vars.IMAGE }}
          TOKEN: ${{ github.token }}
          NEWEST: ${{ needs.newest.outputs.tag }}
        run: |
          : "${IMAGE:?set the variable IMAGE}"
          tags=(--tag "$IMAGE:${GITHUB_REF_NAME#v}")
          [[ $NEWEST != "$GITHUB_REF_NAME" ]] || tags+=(--tag "$IMAGE:latest")
          docker login --username "$GITHUB_ACTOR" --password-stdin "${IMAGE%%/*}" <<<"$TOKEN"
          docker buildx build --platform linux/amd64,linux/arm64 --build-context build=target/image \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            "${tags[@]}" --push .
