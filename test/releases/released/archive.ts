// The archives of this folder have the data of whole networks, and an expected.json whose section
// `about` explains each entry.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryFolder } from '../../support/folder.ts'
import { type Program, Programs } from '../../support/program.ts'
import { LIMIT_MS } from '../../support/wait.ts'

export const PLACEMENTS = ['xor', 'ring'] as const
export type Placement = (typeof PLACEMENTS)[number]

/**
 * Timers and messages wait for the lease of an import. Up to a minute of it is left, because it
 * does not run while its group is down.
 */
export const PENDING_MS = 60_000 + LIMIT_MS

/** Unpacks the archive of a release into a temporary folder, and returns that. */
export function unpack(t: TestContext, commit: string): string {
  const folder = temporaryFolder(t)
  execFileSync('tar', ['xzf', join(import.meta.dirname, `${commit}.tar.gz`)], { cwd: folder })
  return folder
}

/** The start of a command that runs a node with a shifted clock. */
export function withShiftedClock(shiftMs: number): string[] {
  const preload = new URL('./shifted-clock.ts', import.meta.url)
  return ['env', `CLOCK_SHIFT_MS=${shiftMs}`, `NODE_OPTIONS=--import=${preload}`]
}

/** Starts Node.js with these arguments and a shifted clock. It is stopped after the test. */
export function startShifted(t: TestContext, shiftMs: number, ...words: string[]): Program {
  const programs = new Programs()
  t.after(() => programs.stop())
  const [env, ...variables] = withShiftedClock(shiftMs) as [string, ...string[]]
  return programs.start(env, [...variables, process.execPath, ...words], { stdin: 'ignore' })
}
