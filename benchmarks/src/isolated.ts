// Runs a part of a suite as a program of its own, in a network namespace with loopback only. The
// program prints its result as JSON.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { Program } from '../../test/support/program.ts'
import { enterNamespace, isolated } from './namespace.ts'

/**
 * Called by the suite: runs the program, and returns its result.
 * @param file the program, relative to this folder
 */
export async function runIsolated<Result>(file: string, args: readonly string[]): Promise<Result> {
  const words = [join(import.meta.dirname, file), ...args]
  return JSON.parse(await new Program(process.execPath, words, { stderr: 'inherit' }).succeeds())
}

/**
 * Called by the program: enters the namespace, and prints what `measure` returns. It then ends the
 * process, because requests may still be waiting for a node that was killed.
 */
export async function printIsolated(measure: () => Promise<object>): Promise<never> {
  if (!isolated()) process.exit(enterNamespace())
  // The namespace has process ids of its own, and CPU times are read by these.
  execFileSync('mount', ['-t', 'proc', 'proc', '/proc'])
  process.stdout.write(`${JSON.stringify(await measure())}\n`)
  process.exit(0)
}
