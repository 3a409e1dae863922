// The checks that are programs of their own, with their tiers. A step passes if its exit code is 0.
import { randomInt } from 'node:crypto'
import { whyNoNetworkNamespaces } from '../support/namespaces.ts'
import { PART_NAMES } from '../support/parts.ts'
import type { Job, Tier } from './job.ts'

/**
 * tsc runs with one checker thread. Each further one would repeat much of the first one's work, and
 * other jobs fill the cores.
 */
const TSC = 'node node_modules/typescript/bin/tsc --checkers 1'

/**
 * The first seed of the release tier's simulations. It is random, so each release tries new worlds.
 */
const FRESH = randomInt(1_000_000, 1_000_000_000)

/**
 * Added to the time limit of a filler (schedule.ts), which may have to wait for all other jobs of
 * its tier.
 */
const WAIT_MINUTES = { long: 45, release: 120 }

/**
 * The parts of `npm run nat` that only the release tier runs: variants of the long tier's parts,
 * and the large networks.
 */
const FURTHER_NAT =
  /ring|no-relay|firewalls|slow-line-gap|open-network|operating|production-ipv4|lookups|rendezvous|crawl|swarm|mainline-(?:pair|crowd)/
/**
 * The part of `npm run interop` that only the release tier runs, because it waits for minutes. The
 * part `manual` has a smaller form of it.
 */
const FURTHER_INTEROP = /transmissions/

export const STEPS: Readonly<Record<Tier, readonly Job[]>> = {
  quick: [
    step('types source', TSC, 5),
    // Code that runs inside the sandbox has the types of neither Node.js nor browsers.
    step('types guest', `${TSC} -p tsconfig.guest.json`, 5),
    // The build and the launcher are JavaScript, because Node strips no types below node_modules.
    step('types scripts', `${TSC} -p tsconfig.scripts.json`, 5),
    step('lint', 'node node_modules/@biomejs/biome/bin/biome check --error-on-warnings', 5),
    simulation('plain', 1, 2),
    simulation('ordered', 1, 2)
  ],
  long: [
    step('upgrade', 'node test/releases/upgrade/main.ts', 20),
    step('package', 'node test/releases/package.ts --tarball', 20),
    ...partsOf('interop').filter(({ name }) => !FURTHER_INTEROP.test(name)),
    ...partsOf('nat').filter(({ name }) => !FURTHER_NAT.test(name)),
    // The console's page has the types of browsers, which other code must not use.
    step('types page', `${TSC} -p packages/tools/console/src/page`, 5),
    // The ring is a private cluster, and the open network has the other placement.
    month('ring open --every 2d', 15 + WAIT_MINUTES.long),
    simulation('plain', 3, 100),
    simulation('ordered', 3, 150),
    simulation('dishonest', 1, 30),
    simulation('odd', 1, 10)
  ],
  release: [
    // The simulator checks that every request path was used only in runs of 300 seeds or more.
    simulation('plain', FRESH, 1_000, WAIT_MINUTES.release),
    simulation('plain', FRESH + 1_000, 1_000, WAIT_MINUTES.release),
    simulation('ordered', FRESH, 1_000, WAIT_MINUTES.release),
    simulation('dishonest', FRESH, 100, WAIT_MINUTES.release),
    simulation('odd', FRESH, 100, WAIT_MINUTES.release),
    step('faults', 'node packages/measuring/simulator/test/mutations/main.ts', 90),
    step('upgrade ring', 'node test/releases/upgrade/main.ts --placement ring', 20),
    step('package', 'node test/releases/package.ts', 30),
    ...partsOf('interop').filter(({ name }) => FURTHER_INTEROP.test(name)),
    ...partsOf('nat').filter(({ name }) => FURTHER_NAT.test(name)),
    {
      ...step('proximity', 'node test/networks/proximity/main.ts', 15),
      skip: whyNoNetworkNamespaces
    },
    step('docs', 'npm run docs', 15),
    step('model', 'node test/generated/model/main.ts', 15)
  ]
}

function step(name: string, command: string, minutes: number): Job {
  return { name, command: command.split(' '), minutes }
}

function simulation(
  family: 'plain' | 'ordered' | 'dishonest' | 'odd',
  from: number,
  count: number,
  waitMinutes = WAIT_MINUTES.long
): Job {
  const seeds = `${from}..${from + count - 1}`
  const words = `${family === 'plain' ? '' : `--${family} `}--seeds ${seeds} --workers 1`
  const command = `node packages/measuring/simulator/src/main.ts ${words}`
  const job = step(`simulator ${family} ${seeds}`, command, 5 + count / 20)
  // The few seeds of the quick tier are not worth a filler's wait.
  return count < 10 ? job : { ...job, minutes: job.minutes + waitMinutes, isFiller: true }
}

function month(words: string, minutes: number): Job {
  return {
    ...step(`month ${words}`, `node test/faults/month/main.ts ${words}`, minutes),
    isFiller: true
  }
}

function partsOf(command: keyof typeof PART_NAMES): Job[] {
  return PART_NAMES[command].map((part) => ({
    ...step(`${command} ${part}`, `node test/networks/${command}/main.ts ${part}`, 15),
    skip: whyNoNetworkNamespaces
  }))
}
