# A tag such as v0.3.0 becomes a release: static programs and wheels for x86-64 and arm64, with checksums, a list of their crates
# and glibc's source, and the images assay-server and assay-harness for both. Started by hand, it builds all of it and publishes nothing.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      # The LGPL asks for the source in the same place as the programs. The distribution may have dropped the runner's version.
      - name: Get the current glibc and its source
        run: |
          sudo apt-get update -q
          sudo apt-get install -qy libc6-dev
          apt-get download "glibc-source=$(dpkg-query --show --showformat '${source:Version}' "libc6-dev:${{ matrix.arch }}")"
          mkdir dist
          mv glibc-source_*.deb "dist/assay-$(uname -m)-linux.glibc-source.deb"
      - run: |
          tag=$GITHUB_REF_NAME
          if [ "$GITHUB_REF_TYPE" != tag ]; then
            tag=v$(cargo metadata --locked --no-deps --format-version 1 | jq -r '.packages[] | select(.name == "assay").version')
          fi
          # The workflow of `assay init --ci` then names the action of this release.
          ASSAY_RELEASED_BY=$GITHUB_REPOSITORY .ci/release "$tag" dist
      # The main job of the program that is published.
      - run: dist/programs/assay run --time-limit 15s --out "$RUNNER_TEMP/run"
      - run: sudo .ci/static-lookups dist/programs
      - name: The wheel installs the same program and licences
        run: |
          python3 -m venv "$RUNNER_TEMP/venv"
          "$RUNNER_TEMP/venv/bin/pip" install --no-index dist/assay-*.whl
          cmp "$RUNNER_TEMP/venv/bin/assay" dist/programs/assay
          diff -r "$RUNNER_TEMP"/venv/lib/*/site-packages/assay-*.dist-info/licenses/licences dist/programs/licences
      - run: |
          for image in server harness; do
            docker build --file .docker/prebuilt.Dockerfile --target "$image" --tag "assay-$image:${{ matrix.arch }}" dist/programs
          done
          docker save assay-server:${{ matrix.arch }} assay-harness:${{ matrix.arch }} | gzip >images-${{ matrix.arch }}.tar.gz
      - uses: actions/upload-artifact@v7
        with:
          name: release-${{ matrix.arch }}
          path: dist/assay-*
      - uses: actions/upload-artifact@v7
        with:
          name: images-${{ matrix.arch }}
          path: images-${{ matrix.arch }}.tar.gz
          compression-level: 0

  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: release-*
          path: dist
          merge-multiple: true
      - uses: actions/download-artifact@v8
        with:
          pattern: images-*
          merge-multiple: true
      - name: Push the images
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          # Names of images are lower-case.
          owner=${GITHUB_REPOSITORY_OWNER,,}
          for arch in amd64 arm64; do docker load --input "images-$arch.tar.gz"; done
          for image in assay-server assay-harness; do
            name=ghcr.io/$owner/$image:$GITHUB_REF_NAME
            for arch in amd64 arm64; do
              docker tag "$image:$arch" "$name-$arch"
              docker push "$name-$arch"
            done
            docker buildx imagetools create --tag "$name" "$name-amd64" "$name-arm64"
          done
      - name: Publish the release
        run: |
          cd dist
          sha256sum assay-* >SHA256SUMS
          # A second attempt replaces the files of the first.
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --title "Assay $GITHUB_REF_NAME" --generate-notes
          gh release upload "$GITHUB_REF_NAME" --clobber assay-* SHA256SUMS
