# Pushing a tag such as v0.2.0 runs `make dist` on each platform and publishes the results (see docs/internals.md).
name: release
on:
  push: {tags: ["v*"]}
permissions:
  contents: read
env:
  REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
jobs:
  build:
    strategy:
      matrix:
        include:
        # glibc 2.28; the images are not pinned by digest, because they are rebuilt every week
        - {runner: ubuntu-24.04, container: quay.io/pypa/manylinux_2_28_x86_64}
        - {runner: ubuntu-24.04-arm, container: quay.io/pypa/manylinux_2_28_aarch64}
        - {runner: macos-15-intel, container: ""}
        - {runner: macos-15, container: ""}
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd  # v6.0.2
      # the Python builds in the image have no libpython, which PyInstaller needs
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"  # in a container, another user owns it
          pipx run uv==0.13.15 python install 3.13
          make dist GLIBC=2.28 PYTHON="$(pipx run uv==0.13.15 python find --managed-python 3.13)"
      - name: Test the binary, and check that its version names the tag and the commit
        run: |
          tar -xzf dist/kubectl-upgrade_cp_*.tar.gz
          test "v$(upgrade-cp/kubectl-upgrade_cp --version)" = "$GITHUB_REF_NAME+g$(git rev-parse HEAD | cut -c 1-8)"
          upgrade-cp/kubectl-upgrade_cp rehearse --pace 0 > rehearsed.yaml
          upgrade-cp/kubectl-upgrade_cp validate rehearsed.yaml
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a  # v7.0.1
        with: {name: "${{ matrix.runner }}", path: dist, if-no-files-found: error}
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: {contents: write, id-token: write, attestations: write}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd  # v6.0.2
      # the wheel and the sdist are identical on all platforms
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c  # v8.0.1
        with: {path: dist, merge-multiple: true}
      - run: |
          python3 -m release.krew
          pipx run --spec cyclonedx-bom==7.5.0 cyclonedx-py requirements release/requirements.txt \
            --pyproject pyproject.toml --output-file dist/sbom.cdx.json
      - uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32  # v4.1.0
        with: {subject-path: dist/*}
      - uses: actions/attest-sbom@c604332985a26aa8cf1bdc465b92731239ec6b9e  # v4.1.0
        with: {subject-path: dist/kubectl*.tar.gz, sbom-path: dist/sbom.cdx.json}
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/* krew/upgrade-cp.yaml
        env: {GH_TOKEN: "${{ github.token }}"}
  image:
    needs: publish
    strategy:
      matrix:
        include:
        - {runner: ubuntu-24.04, arch: amd64}
        - {runner: ubuntu-24.04-arm, arch: arm64}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    permissions: {contents: read, packages: write}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd  # v6.0.2
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c  # v8.0.1
        with: {name: "${{ matrix.runner }}", path: dist}
      - name: Build the image, try it with an arbitrary uid, and push it
        env: {GH_TOKEN: "${{ github.token }}", ARCH: "${{ matrix.arch }}"}
        run: |
          image="$(python3 -m release.address):$GITHUB_REF_NAME-$ARCH"
          docker build --file release/Containerfile --label "org.opencontainers.image.source=$REPOSITORY_URL" --tag "$image" .
          docker run --rm --user 12345 --read-only --tmpfs /tmp "$image" rehearse --pace 0 > /dev/null
          docker run --rm --entrypoint kubectl "$image" version --client
          echo "$GH_TOKEN" | docker login "${image%%/*}" --username "$GITHUB_ACTOR" --password-stdin
          docker push "$image"
  image-index:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: {contents: read, packages: write, id-token: write, attestations: write}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd  # v6.0.2
      - name: Publish one tag for both architectures
        id: index
        env: {GH_TOKEN: "${{ github.token }}"}
        run: |
          name=$(python3 -m release.address)
          image="$name:$GITHUB_REF_NAME"
          echo "$GH_TOKEN" | docker login "${name%%/*}" --username "$GITHUB_ACTOR" --password-stdin
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(docker buildx imagetools inspect "$image" --format '{{json .Manifest}}' | jq -r .digest)
          printf 'name=%s\ndigest=%s\n' "$name" "$digest" >> "$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32  # v4.1.0
        with:
          subject-name: ${{ steps.index.outputs.name }}
          subject-digest: ${{ steps.index.outputs.digest }}
          push-to-registry: true
