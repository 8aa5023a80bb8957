import { delimiter, join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { ResultsReporter } from './test/support/results-reporter.ts';

/** Tests that listen or start processes. Each file gets a new worker, so that its clients cannot reach the next test. */
const WITH_SERVERS = { isolate: true, testTimeout: 300_000, setupFiles: ['test/support/kill-leftovers.ts'] };

/**
 * Stages run in order, so that tests which saturate the processors cause no elections in other tests. The smoke test
 * shares a stage to keep `npm test` short, and has a long election timeout instead.
 */
function defineProject(
  name: string,
  stage: number,
  options: TestProjectInlineConfiguration['test'],
): TestProjectInlineConfiguration {
  return { extends: true, test: { name, sequence: { groupOrder: stage }, ...options } };
}

export default defineConfig({
  // Vite would warn about each file of Ink, whose source maps name files that are not published.
  logLevel: 'error',
  test: {
    // docs/internals/testing.md says what each project may need.
    projects: [
      defineProject('smoke', 1, { ...WITH_SERVERS, include: ['test/e2e/smoke.test.ts'] }),
      defineProject('unit', 1, {
        include: ['test/**/*.test.ts'],
        exclude: [
          'test/{e2e,interop,kubernetes}/**',
          'test/foreign/{e2e,interop}/**',
          '**/*.{stress,integration}.test.ts',
        ],
        setupFiles: ['test/support/forbid-servers.ts'],
      }),
      defineProject('stress', 2, { include: ['test/**/*.stress.test.ts'] }),
      defineProject('integration', 3, { ...WITH_SERVERS, include: ['test/**/*.integration.test.ts'] }),
      defineProject('load', 4, { ...WITH_SERVERS, include: ['test/e2e/load/**/*.test.ts'], maxWorkers: 1 }),
      defineProject('e2e', 5, {
        ...WITH_SERVERS,
        include: ['test/{e2e,foreign/e2e}/**/*.test.ts'],
        exclude: ['test/e2e/smoke.test.ts', 'test/e2e/load/**'],
      }),
      defineProject('interop', 6, { ...WITH_SERVERS, include: ['test/{interop,foreign/interop}/**/*.test.ts'] }),
      // Only `.ci/check-kubernetes` has the cluster that this project needs.
      ...(process.env.TEST_CLUSTER_DIR === undefined
        ? []
        : [defineProject('kubernetes', 7, { include: ['test/kubernetes/*.test.ts'], testTimeout: 900_000 })]),
    ],
    setupFiles: ['test/support/seed-properties.ts'],
    reporters: ['default', new ResultsReporter()],
    coverage: { include: ['src/**/*.{ts,tsx}'], reporter: ['text-summary', 'html', 'json-summary'] },
    // Screens are drawn with the same cell grid as in the bundle. An alias applies only to packages that are inlined.
    alias: { './output.js': join(import.meta.dirname, 'scripts/ink-output.ts') },
    server: { deps: { inline: [/\/node_modules\/ink\//] } },
    // Each stage of `.ci/run` would transform the same sources again. There, `npm ci` empties this cache first.
    fsModuleCache: process.env.CI_RESULTS !== undefined,
    disableConsoleIntercept: true,
    maxWorkers: '100%',
    env: {
      PATH: [join(import.meta.dirname, '.programs/bin'), process.env.PATH].join(delimiter),
      // oclif would look up the shell, which fails for a user id that is not in the user database, as in a container.
      SHELL: process.env.SHELL ?? '/bin/sh',
      // Advice differs in a pod, and CI may run in one.
      KUBERNETES_SERVICE_HOST: '',
      // Some screens and lines show local times.
      TZ: 'UTC',
      // With this variable, each Node process parses all root certificates at startup, which takes 0.2 s of CPU time.
      // Only the tests that install packages need it, to reach the registry.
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
  },
});
