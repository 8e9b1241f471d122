name: Set up
description: Node.js, and micromamba for prebuilt Kubernetes and tools. The make targets install the rest.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v6
      with:
        node-version: 24
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
