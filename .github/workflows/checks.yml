# One job of the other workflows: it installs everything, and runs a tier or a shard of one.
name: Checks

on:
  workflow_call:
    inputs:
      arguments:
        description: The arguments of `npm test`
        type: string
        required: true
      minutes:
        description: The limit of the job
        type: number
        required: true

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    # .ci/run installs Debian's packages, and its tests make network and mount namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size=1g
    steps:
      - uses: actions/checkout@v4
        with:
          # The rolling upgrade builds the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: git config --global --add safe.directory '*'
      - run: bash .ci/run ${{ inputs.arguments }}
