import { delimiter, join } from 'node:path';
import { defineConfig } from 'vitest/config';

/** `.ci/run` names a file here, and finds the numbers of the run in it. */
const REPORT_FILE = process.env.TEST_REPORT_FILE;

/** Ends a test of the built program that hangs, in milliseconds. No test measures time. */
const PATIENT = { testTimeout: 300_000 } as const;

/**
 * Three projects. `unit` starts no clusters of processes and runs first. `command-line` runs the built program as its user
 * does, and `process` puts clusters under load: they run together, because both leave processors idle while they wait for
 * elections and for processes to start. `npm test` leaves out `*.slow.test.ts` by a flag, which a project with an `exclude`
 * of its own would ignore.
 */
export default defineConfig({
  test: {
    disableConsoleIntercept: true,
    maxWorkers: '100%',
    env: {
      PATH: [join(import.meta.dirname, '.programs/bin'), process.env.PATH].join(delimiter),
      // Some screens and lines show local times.
      TZ: 'UTC',
      // With this variable, each Node process parses all root certificates at startup, which takes 0.2 s of CPU time.
      // Only the `npm ci` of an earlier release needs it, to reach the registry.
      NODE_EXTRA_CA_CERTS: '',
      REGISTRY_CA_CERTS: process.env.NODE_EXTRA_CA_CERTS ?? '',
    },
    // Files share their modules: none of them keeps state there, and loading them anew takes a second for each file.
    isolate: false,
    // A larger young generation: the simulator and the decoders allocate many short-lived objects.
    execArgv: ['--max-semi-space-size=64'],
    // On a busy machine a second of work takes ten. This only ends what hangs.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    reporters: REPORT_FILE === undefined ? ['default'] : ['default', ['json', { outputFile: REPORT_FILE }]],
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['test/*.test.ts', 'test/!(e2e|interop)/**/*.test.ts'],
          setupFiles: ['test/support/seed-properties.ts'],
        },
      },
      {
        extends: true,
        test: {
          ...PATIENT,
          name: 'command-line',
          include: ['test/e2e/{commands,releases}/**/*.test.ts'],
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          ...PATIENT,
          name: 'process',
          // These tests run clients and load loops in the worker, which must not outlive a failed test.
          isolate: true,
          include: ['test/e2e/clusters/**/*.test.ts'],
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: { ...PATIENT, name: 'interop', include: ['test/interop/**/*.test.ts'], sequence: { groupOrder: 1 } },
      },
    ],
  },
});
