// For commands whose parts need installed programs, and a network namespace each: `npm run interop` and `npm run nat`.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

/** Something that a check cannot run without. */
export interface Need {
  /** A command that succeeds if it is installed. */
  readonly probe: readonly [string, ...string[]]
  readonly install: string
}

/** A program on the path. @param from its package in Debian */
export function program(name: string, from = name): Need {
  return { probe: ['sh', '-c', 'command -v "$0"', name], install: `apt install ${from}` }
}

/** Ends this process with exit code 1 unless everything is installed. */
export function requireInstalled(needs: readonly Need[]): void {
  const missing = needs
    .filter(({ probe: [command, ...args] }) => spawnSync(command, args, { stdio: 'ignore' }).status !== 0)
    .map(({ install }) => `\n  ${install}`)
  if (missing.length > 0) fail(`Nothing was run. Install what is missing:${[...new Set(missing)].join('')}`)
}

export function fail(message: string): never {
  console.error(message)
  process.exit(1)
}

/** Lets the processes that this one starts share their compiled code. Compiling the sources is most of what a start costs. */
export function shareCompiledCode(): void {
  process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '../../node_modules/.cache/halley')
}

/** Runs this program again for each part, with the part's name as its argument. Returns the exit code. */
export async function runSideBySide(parts: readonly string[]): Promise<number> {
  const queue = [...parts]
  const failed: string[] = []
  const work = async (): Promise<void> => {
    for (let part = queue.shift(); part !== undefined; part = queue.shift()) {
      const began = performance.now()
      const child = spawn(process.execPath, [process.argv[1]!, part], { stdio: ['ignore', 'pipe', 'pipe'] })
      const [out, err, [code]] = await Promise.all([
        text(child.stdout),
        text(child.stderr),
        once(child, 'close')
      ])
      const seconds = Math.round((performance.now() - began) / 1_000)
      console.log(`── ${part}: ${code === 0 ? 'passed' : 'FAILED'} after ${seconds} s\n${out}${err}`)
      if (code !== 0) failed.push(part)
    }
  }
  // A part waits for more than half of its time.
  await Promise.all(Array.from({ length: 2 * availableParallelism() }, work))
  console.log(failed.length === 0 ? 'all parts passed' : `failed: ${failed.join(', ')}`)
  return failed.length === 0 ? 0 : 1
}
