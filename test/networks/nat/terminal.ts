// A shell at a machine of the simulated Internet, in which a test types the manual's commands. It
// has a folder and a /var/lib of its own.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { into, type Machine } from '../../support/internet.ts'
import { type Ended, LAUNCHER, Program } from '../../support/program.ts'
import { until } from '../../support/wait.ts'
import { newFolder } from './commands.ts'

/** A command compiles its sources first, which takes a busy machine over a minute. */
const LIMIT_MS = 180_000

const COMMANDS = {
  halley: `exec "${process.execPath}" "${LAUNCHER}" "$@"`,
  npx: 'exec "$@"'
}

export class Terminal {
  readonly machine: Machine
  readonly folder: string = newFolder()
  readonly env: NodeJS.ProcessEnv

  constructor(machine: Machine) {
    this.machine = machine
    for (const name of ['.bin', '.lib']) mkdirSync(join(this.folder, name))
    for (const [name, script] of Object.entries(COMMANDS))
      writeFileSync(join(this.folder, '.bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
    this.env = {
      ...process.env,
      HOME: this.folder,
      PATH: `${this.folder}/.bin:${process.env.PATH}`
    }
  }

  /** Starts a command, and does not wait for it. */
  start(command: string): Program {
    const shell = ['unshare', '--mount', 'sh', '-ec', `mount --bind .lib /var/lib; exec ${command}`]
    const options = { cwd: this.folder, env: this.env, stdin: 'ignore', limitMs: LIMIT_MS } as const
    return new Program('nsenter', [...into(this.machine), ...shell], options)
  }

  /** Starts a node, and waits until it serves. */
  async startNode(command: string): Promise<Program> {
    const node = this.start(command)
    await node.says('is up')
    return node
  }

  attempt(command: string): Promise<Ended> {
    return this.start(command).result()
  }

  /**
   * Runs a command, and returns what it has printed.
   * @throws Error unless it succeeds
   */
  run(command: string): Promise<string> {
    return this.start(command).succeeds()
  }

  /** Repeats a command until it succeeds and its output matches the pattern. */
  async runUntil(command: string, pattern = /^/): Promise<string> {
    let last = ''
    const succeeds = async (): Promise<boolean> => {
      const { code, out, err } = await this.attempt(command)
      last = out + err
      return code === 0 && pattern.test(out)
    }
    await until(
      succeeds,
      () => `${pattern} from "${command}" at ${this.machine.name}:\n${last}`,
      LIMIT_MS
    )
    return last
  }
}
