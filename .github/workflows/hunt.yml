# Runs fresh seeds each night. It passes actionlint, but has not yet run on GitHub.
name: Hunt

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  hunt:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: node:26-bookworm
      options: --privileged --shm-size=2g
    steps:
      - uses: actions/checkout@v4
      - run: npm ci
      - run: npm run hunt -- --minutes 120
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failed-seeds
          path: /tmp/obstandby-hunt-*
