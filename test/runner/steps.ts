// The checks that are programs of their own, with their tiers. A step passes if its exit code is 0. The longest of each tier come first, so
// that the run does not end with one of them alone.
import { randomInt } from 'node:crypto'
import { whyNoNamespaces } from '../support/namespaces.ts'
import type { Job } from './job.ts'
import type { Tier } from './tiers.ts'

const TSC = 'node node_modules/typescript/bin/tsc'

/** A release simulates worlds that nobody has run before. */
const FRESH = randomInt(1_000_000, 1_000_000_000)

export const STEPS: Readonly<Record<Tier, readonly Job[]>> = {
  quick: [
    step('types source', TSC, 5),
    // The page has the types of browsers, which other code must not use.
    step('types page', `${TSC} -p packages/console/src/page`, 5),
    // Code that runs inside the sandbox has the types of neither Node.js nor browsers.
    step('types guest', `${TSC} -p tsconfig.guest.json`, 5),
    step('lint', 'node node_modules/@biomejs/biome/bin/biome check --error-on-warnings', 5),
    simulation('plain', 1, 20),
    simulation('ordered', 1, 20),
    simulation('dishonest', 1, 5)
  ],
  long: [
    // The simulator checks that every way of a request was taken only in runs of 1,000 plain or 300 ordered seeds.
    simulation('plain', 21, 1_000),
    step('upgrade', 'node test/upgrade/main.ts f6bb5149 --placement xor --one-way', 20),
    step('package', 'node test/package.ts', 20),
    inNamespace(step('interop', 'node test/interop/main.ts', 20)),
    inNamespace(step('nat', 'node test/nat/main.ts', 20)),
    step('docs', 'npm run docs', 15),
    step('model', 'node test/model/main.ts', 15),
    simulation('ordered', 21, 300),
    simulation('dishonest', 6, 95)
  ],
  release: [
    step('upgrades', 'node test/upgrade/main.ts', 90),
    ...[0, 1, 2, 3].map((part) => simulation('plain', FRESH + part * 2_500, 2_500)),
    ...[0, 1].map((part) => simulation('ordered', FRESH + part * 1_500, 1_500)),
    simulation('dishonest', FRESH, 300)
  ]
}

function step(name: string, command: string, minutes: number): Job {
  return { name, command: command.split(' '), minutes }
}

function simulation(family: 'plain' | 'ordered' | 'dishonest', from: number, count: number): Job {
  const seeds = `${from}..${from + count - 1}`
  const words = `${family === 'plain' ? '' : `--${family} `}--seeds ${seeds} --workers 1`
  return step(`simulator ${family} ${seeds}`, `node packages/simulator/src/main.ts ${words}`, 5 + count / 20)
}

function inNamespace(job: Job): Job {
  const asRoot = process.getuid?.() === 0 ? [] : ['--map-root-user']
  return { ...job, skip: () => whyNoNamespaces(...asRoot, '--net', '--mount') }
}
