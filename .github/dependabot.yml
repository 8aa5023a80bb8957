version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    # Stays within the ranges of package.json, some of which hold back a minor version.
    versioning-strategy: lockfile-only
    ignore:
      # raft supports Node 20, which the next major versions of oclif, Ink, undici, execa and Vitest do not.
      - dependency-name: '*'
        update-types: ['version-update:semver-major']
    groups:
      patches:
        update-types: [patch]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']
