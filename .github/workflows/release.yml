# Builds and tests everything. For a tag such as v0.2.0, it then publishes the results; a run that is started by hand publishes
# nothing (see CONTRIBUTING.md).
name: release
on:
  push: {tags: ["v*"]}
  workflow_dispatch:
permissions:
  contents: read
env:
  REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
jobs:
  test:
    uses: ./.github/workflows/test.yml
  one-node:
    uses: ./.github/workflows/ubuntu.yml
  audit:
    uses: ./.github/workflows/audit.yml
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
        # glibc 2.28; the images are not pinned by digest, because they are rebuilt every week
        - {platform: linux_amd64, runner: ubuntu-24.04, container: quay.io/pypa/manylinux_2_28_x86_64}
        - {platform: linux_arm64, runner: ubuntu-24.04-arm, container: quay.io/pypa/manylinux_2_28_aarch64}
        - {platform: darwin_amd64, runner: macos-15-intel, container: ""}
        - {platform: darwin_arm64, runner: macos-15, container: ""}
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      # the Python builds in the image have no libpython, which PyInstaller needs
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"  # in a container, another user owns it
          pipx run uv==0.14.1 python install  # the version in .python-version
          make dist GLIBC=2.28 PYTHON="$(pipx run uv==0.14.1 python find --managed-python)"
      - name: Test the binary
        run: |
          tar -xzf dist/kubectl-upgrade_cp_${{ matrix.platform }}.tar.gz
          upgrade-cp/kubectl-upgrade_cp rehearse --pace 0 > rehearsed.yaml
          upgrade-cp/kubectl-upgrade_cp validate rehearsed.yaml
      - name: Check that its version names the tag and the commit
        if: github.ref_type == 'tag'
        run: |
          set -x
          test "v$(upgrade-cp/kubectl-upgrade_cp --version)" = "$GITHUB_REF_NAME+g$(git rev-parse HEAD | cut -c 1-8)"
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a  # v7.0.1
        with:
          name: dist-${{ matrix.platform }}
          path: dist/kubectl-upgrade_cp_${{ matrix.platform }}.*
          if-no-files-found: error
      # Only one job uploads the wheel and the sdist, because merging artifacts corrupts files that have the same name:
      # https://github.com/actions/download-artifact/issues/298
      - if: matrix.platform == 'linux_amd64'
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a  # v7.0.1
        with: {name: dist-python, path: dist/kubectl_upgrade_cp-*, if-no-files-found: error}
  assets:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
        with: {python-version-file: .python-version}
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c  # v8.0.1
        with: {pattern: dist-*, path: dist, merge-multiple: true}
      - name: Verify the archives, and add the krew manifest and the SBOM
        run: |
          (cd dist && sha256sum --check --strict ./*.sha256)
          python3 -m release.krew
          cp krew/upgrade-cp.yaml dist/
          pipx run --spec cyclonedx-bom==9.0.2 cyclonedx-py requirements release/requirements.txt \
            --pyproject pyproject.toml --output-file dist/sbom.cdx.json
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a  # v7.0.1
        with: {name: assets, path: dist, if-no-files-found: error}
  image:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
        - {runner: ubuntu-24.04, arch: amd64}
        - {runner: ubuntu-24.04-arm, arch: arm64}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c  # v8.0.1
        with: {name: "dist-linux_${{ matrix.arch }}", path: dist}
      - name: Build the image, and test it with an arbitrary uid
        env: {ARCH: "${{ matrix.arch }}"}
        run: |
          image=upgrade-cp:$ARCH
          docker build --file release/Containerfile --label "org.opencontainers.image.source=$REPOSITORY_URL" --tag "$image" .
          docker run --rm --user 12345 --read-only --tmpfs /tmp "$image" rehearse --pace 0 > /dev/null
          docker run --rm --entrypoint kubectl "$image" version --client
          docker run --rm --entrypoint ssh "$image" -V
          docker save --output "image-$ARCH.tar" "$image"
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a  # v7.0.1
        with: {name: "image-${{ matrix.arch }}", path: "image-${{ matrix.arch }}.tar", if-no-files-found: error}
  # The only job that can write. It builds nothing, and creates the release last, so it can be rerun after a failure.
  publish:
    needs: [test, one-node, audit, assets, image]
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions: {contents: write, packages: write, id-token: write, attestations: write}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
        with: {python-version-file: .python-version}
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c  # v8.0.1
        with: {name: assets, path: dist}
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c  # v8.0.1
        with: {pattern: image-*, path: images, merge-multiple: true}
      # without sbom-path, this action attests the provenance
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6  # v4.2.2
        with: {subject-path: dist/*}
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6  # v4.2.2
        with: {subject-path: dist/kubectl-upgrade_cp_*.tar.gz, sbom-path: dist/sbom.cdx.json}
      - name: Push the images, and one tag for both architectures
        id: index
        env: {GH_TOKEN: "${{ github.token }}"}
        run: |
          name=$(python3 -m release.address)
          image="$name:$GITHUB_REF_NAME"
          echo "$GH_TOKEN" | docker login "${name%%/*}" --username "$GITHUB_ACTOR" --password-stdin
          for arch in amd64 arm64; do
            docker load --input "images/image-$arch.tar"
            docker tag "upgrade-cp:$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(docker buildx imagetools inspect "$image" --format '{{json .Manifest}}' | jq -r .digest)
          printf 'name=%s\ndigest=%s\n' "$name" "$digest" >> "$GITHUB_OUTPUT"
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6  # v4.2.2
        with:
          subject-name: ${{ steps.index.outputs.name }}
          subject-digest: ${{ steps.index.outputs.digest }}
          push-to-registry: true
          create-storage-record: false
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/*
        env: {GH_TOKEN: "${{ github.token }}"}
