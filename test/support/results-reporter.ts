import { appendFileSync } from 'node:fs';
import type { Reporter, TestCase, TestModule } from 'vitest/node';

/** The only files with tests that `.ci/run` may skip: they need privileges, which no script can install. */
const MAY_SKIP: Readonly<Record<string, string>> = {
  'test/lib/sys/owner.integration.test.ts': 'needs root, to give files to another user',
  'test/e2e/commands/not-permitted.test.ts': 'needs root, and a checkout and a Node that other users can read',
  'test/e2e/commands/run-by-root.test.ts': 'needs root, and a checkout and a Node that other users can read',
  'test/e2e/commands/unknown-user.test.ts': 'needs root, and a checkout and a Node that other users can read',
  'test/e2e/load/kubernetes.test.ts': 'needs permission to create namespaces',
  'test/e2e/load/power-cut.test.ts': 'needs root and loop devices',
  'test/e2e/load/single-file.test.ts': 'needs root, for chroot',
  'test/foreign/e2e/not-permitted.test.ts': 'needs root, and a checkout and a Node that other users can read',
  'test/foreign/interop/etcd-own-user.test.ts': 'needs root, to run etcd as another user',
};

const DETAIL_LENGTH_MAX = 1_000;

/** Prints why tests were skipped. If `.ci/run` names a file in `CI_RESULTS`, appends a line for each test and file. */
export class ResultsReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const reasons = tests.flatMap((test) => {
      const result = test.result();
      return result.state === 'skipped' && result.note
        ? `Skipped in ${test.module.relativeModuleId}: ${result.note}\n`
        : [];
    });
    process.stdout.write([...new Set(reasons)].join(''));
    const lines = [...tests.map(formatResult), ...modules.map(formatDuration)];
    if (process.env.CI_RESULTS) appendFileSync(process.env.CI_RESULTS, lines.join(''));
  }
}

function formatDuration(module: TestModule): string {
  const { collectDuration, duration } = module.diagnostic();
  const seconds = Math.round((collectDuration + duration) / 1000);
  return `file ${String(seconds).padStart(5)} s  ${module.relativeModuleId}\n`;
}

function formatResult(test: TestCase): string {
  const [verdict, detail] = judge(test);
  const line = `${verdict} ${test.module.relativeModuleId} > ${test.fullName}: ${detail.slice(0, DETAIL_LENGTH_MAX)}`;
  return `${line.replaceAll(/\p{Cc}+/gu, ' ')}\n`;
}

function judge(test: TestCase): readonly [verdict: 'passed' | 'failed' | 'skipped', detail: string] {
  const result = test.result();
  if (result.state === 'passed') return ['passed', ''];
  if (result.state !== 'skipped') return ['failed', result.errors?.[0]?.stack ?? 'it did not finish'];
  const reason = MAY_SKIP[test.module.relativeModuleId];
  return reason === undefined ? ['failed', `it must not be skipped. ${result.note ?? ''}`] : ['skipped', reason];
}
