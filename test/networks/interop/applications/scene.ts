// What the tests of the five applications share: three machines with host names, clients, and a
// temporary folder.
//
// The first machine shares its network with the clients, so that the test's own servers count as
// local programs of that machine. The third one is behind a tunnel, which carries only small
// packets.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Internet, Machine } from '../../../support/internet.ts'
import { type Program, Programs } from '../../../support/program.ts'
import { type Served, startServed } from '../../../support/served.ts'
import { addHosts, at, nameHost, nameOf } from '../hosts.ts'

/**
 * How long a person hesitates: longer than the usual timeouts for connecting (3 s) and for idle
 * connections (5 s).
 */
export const HESITATION_MS = 6_000

/** @throws Error unless the values are equal */
export function check(what: string, got: unknown, wanted: unknown): void {
  if (!isDeepStrictEqual(got, wanted))
    throw new Error(`${what}: ${JSON.stringify(got)}, and not ${JSON.stringify(wanted)}`)
  console.log(`ok: ${what}`)
}

/**
 * @param answers for each request, Halley's and the reference's
 * @throws Error that lists all requests whose answers differ
 */
export function compare(
  reference: string,
  answers: readonly (readonly [string, unknown, unknown])[]
): void {
  const differences = answers
    .filter(([, ours, theirs]) => !isDeepStrictEqual(ours, theirs))
    .map(
      ([asked, ours, theirs]) =>
        `${asked}\n  Halley: ${JSON.stringify(ours)}\n  ${reference}: ${JSON.stringify(theirs)}`
    )
  if (differences.length > 0)
    throw new Error(`${reference} answers differently:\n${differences.join('\n')}`)
  console.log(`ok: ${answers.length} requests get the same answers as from ${reference}`)
}

/** The first machine, and the hosts of clients and of other servers. */
const OWN_HOSTS = [1, 4, 5, 6, 7, 8, 9, 10]

export class Scene {
  readonly folder = mkdtempSync(join(tmpdir(), 'halley-interop-'))
  readonly #programs = new Programs()
  readonly #internet: Internet
  readonly #application: string
  readonly #port: number
  #files = 0

  constructor(internet: Internet, application: string, port: number) {
    addHosts(internet, OWN_HOSTS)
    this.#internet = internet
    this.#application = application
    this.#port = port
  }

  /** Starts the application at the hosts 1 to 3. */
  async machines(
    optionsOf: (host: number) => readonly string[] = () => []
  ): Promise<[Served, Served, Served]> {
    const start = (host: number, machine?: Machine, bootstrap: readonly string[] = []) => {
      const programs: Pick<Programs, 'start'> = machine
        ? {
            start: (command, args, options) =>
              this.#programs.start(...at(machine, command, args), options)
          }
        : this.#programs
      const address = `${nameOf(host)}:${this.#port}`
      return startServed(
        programs,
        this.#application,
        address,
        '--insecure',
        ...optionsOf(host),
        ...bootstrap
      )
    }
    const [second, third] = [await this.#server(2), await this.#server(3)]
    this.#internet.tunnel(third)
    const first = await start(1)
    return [
      first,
      ...(await Promise.all([start(2, second, first.bootstrap), start(3, third, first.bootstrap)]))
    ]
  }

  #server(host: number): Promise<Machine> {
    nameHost(this.#internet, host)
    return this.#internet.server(nameOf(host), host, [4, 6])
  }

  /** The application's URL at a machine, with its host name. */
  url(host: number, path = '/'): string {
    return `http://${nameOf(host)}:${this.#port}${path}`
  }

  /** Starts a program whose input stays open. */
  start(command: string, ...args: readonly string[]): Program {
    const env = { ...process.env, HOME: this.folder, RESTIC_PASSWORD: 'secret' }
    return this.#programs.start(command, args, { cwd: this.folder, env })
  }

  /** Runs a program without input. Returns what it prints. @throws Error if it fails */
  run(command: string, ...args: readonly string[]): Promise<string> {
    const program = this.start(command, ...args)
    program.child.stdin?.end()
    return program.succeeds()
  }

  /**
   * Has curl send all requests at once.
   * @param requests each with options as in curl's configuration file
   */
  burst(requests: readonly Record<string, string>[]): Promise<string> {
    const linesOf = (request: object) =>
      Object.entries(request).map(([name, value]) => `${name} = "${value}"\n`)
    const file = this.write(
      `burst ${this.#files++}`,
      requests.map((one) => `fail\n${linesOf(one).join('')}`).join('next\n')
    )
    return this.run(
      'curl',
      '--no-progress-meter',
      '-Z',
      '--parallel-immediate',
      '--parallel-max',
      '300',
      '-K',
      file
    )
  }

  /** Writes a file into the temporary folder, and returns its path. */
  write(name: string, content: string | Uint8Array): string {
    writeFileSync(join(this.folder, name), content)
    return join(this.folder, name)
  }

  async close(): Promise<void> {
    await this.#programs.stop()
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 })
  }
}
