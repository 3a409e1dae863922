// halley dev: the development server for an application, which consists of classes and a web page
// (packages/tools/project/src/dev/serve.ts).
//
// halley dev FILE, for a single object: runs it in a simulated network, gives it the new code each
// time the file is saved, and offers a prompt to use it. Answers go to the standard output, and
// everything else to standard error. So scripts can use the prompt, too.

import { existsSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { clearLine, createInterface, cursorTo, type Interface } from 'node:readline'
import { Readable } from 'node:stream'
import {
  CliError,
  type Command,
  explain,
  invalidInput,
  isNotText,
  linesOf,
  plural,
  readFlags,
  readLimits,
  readText,
  stopRequest,
  type Terminal,
  webhooksOption
} from '@halley/cli-kit'
import { LIMIT_OPTIONS } from '@halley/model'
import {
  type AppOptions,
  check,
  codeFilesOf,
  isDeployable,
  loadDevServer,
  loadSession,
  type Project,
  type Session,
  savedCode,
  settingsOf,
  showWarning,
  withNodeWarnings
} from '@halley/project'
import { Option } from 'commander'
import { originFault, SIGN_IN_OPTIONS, withPageFlags } from './start.ts'

/** The step in which virtual time advances, in milliseconds. */
const TICK_MS = 100

const EXIT = /^\s*\.?(?:exit|quit|bye)\b/i

interface DevCommand extends Omit<AppOptions, 'limits' | 'provider'> {
  readonly signed?: boolean
  readonly ordered?: boolean
  readonly lifeline?: boolean
}

export function addDev(program: Command, terminal: Terminal): void {
  const command = program
    .command('dev')
    .description(
      'Start a development server. For an application, it runs the classes on three local nodes, and serves the web page. For a single object, it starts a simulated network with an interactive prompt. Whenever you save a file, the code is reloaded and the state is kept.'
    )
    .argument(
      '[file]',
      'folder of an application, whose classes and workflows are deployed; or the module of a class, a workflow or a single object (default: this folder)'
    )
    .argument('[more...]', 'additional class or workflow modules')
    .integer(
      '--port <port>',
      'port on which to serve the page; 0 picks a free port',
      [0, 65_535],
      '7080, if it is free'
    )
    .integer(
      '--node-port <port>',
      'HTTP port of the first node',
      [0, 65_535],
      '7070, if it is free'
    )
    .option(
      '--data <folder>',
      'folder that keeps the state of an application between runs (default: none)'
    )
    .addOption(webhooksOption())
    .option('--json', 'for an application: print each event as a line of JSON')
    .addOption(new Option('--lifeline', 'stop when standard input ends').hideHelp())
    .option('--signed', 'let the object call other objects, as if an operator had signed its code')
    .action(async (file = '.', more: string[], options: DevCommand) => {
      const project = await projectOf(command, file, more)
      if (project !== undefined) {
        command.refuseFlags(['signed', 'ordered'], 'is for a single object, not for classes')
        if (originFault(options) !== undefined)
          command.error(
            "error: with --allow-origin '*', every web page could use the nodes; name the origin"
          )
        if (Object.keys(readFlags(SIGN_IN_OPTIONS, options)).length > 0)
          command.refuseFlags(
            ['user'],
            'needs the built-in identity provider, which --jwt-keys replaces'
          )
        return serve(project, options, terminal)
      }
      command.refuseFlags(
        [
          'port',
          'nodePort',
          'data',
          'webhooks',
          'json',
          'allowOrigin',
          ...Object.keys(SIGN_IN_OPTIONS)
        ],
        `is for an application, and ${file} exports no class`
      )
      return develop(file, options, terminal)
    })
  withPageFlags(command)
    .withUser()
    .withOrdered('run it as an ordered object')
    .withFlags(LIMIT_OPTIONS)
    .examples(
      'halley dev',
      'halley dev src/seats.ts src/chat.ts --user ann',
      'halley dev --allow-origin http://localhost:5173',
      'halley dev counter.aso.ts',
      "echo 'get' | halley dev counter.aso.ts"
    )
}

/** The project that the arguments name. Undefined if they name the file of a single object. */
async function projectOf(
  command: Command,
  first: string,
  more: readonly string[]
): Promise<Project | undefined> {
  if (existsSync(first) && statSync(first).isDirectory()) {
    if (more.length > 0) command.error('error: name either a folder or the files of classes')
    const project = { folder: first, files: [] }
    const hasIndex = ['index.html', 'public/index.html'].some((name) =>
      existsSync(join(first, name))
    )
    const hasPage = (await settingsOf(first)).page !== undefined || hasIndex
    if (hasPage || (await codeFilesOf(project)).length > 0) return project
    command.error(
      `error: no file in ${first === '.' ? 'this folder' : first} has "export default class" or "export default async function"; name the files, or create an application with "halley init"`
    )
  }
  const files = [first, ...more]
  const texts = await Promise.all(files.map((file) => readText(file)))
  if (more.length === 0 && !texts.every(isDeployable)) return undefined
  const hasPage = ['index.html', 'public'].some((name) => existsSync(join(dirname(first), name)))
  return { folder: hasPage ? dirname(first) : '.', files }
}

async function serve(project: Project, options: DevCommand, terminal: Terminal): Promise<void> {
  const stop = stopRequest(options.lifeline ? process.stdin : undefined)
  try {
    const { serveApp } = await loadDevServer()
    const provider = readFlags(SIGN_IN_OPTIONS, options)
    await serveApp(
      project,
      { ...options, limits: readLimits(options), provider },
      stop.requested,
      terminal
    )
  } finally {
    stop.dispose()
  }
}

/**
 * Runs the prompt for a single object. Each saved version of the file replaces the object's code,
 * and the simulated clock advances with the real one.
 */
async function develop(file: string, options: DevCommand, terminal: Terminal): Promise<void> {
  const end = new AbortController()
  const versions = savedCode(file, end.signal)
  const first = await versions.next()
  const { Session, COMMAND_NAMES } = await loadSession()
  const prompt = new Prompt(terminal, COMMAND_NAMES)
  const notify = (text: string): void => prompt.notify(text)
  const key = basename(file).replace(/(?:\.aso)?\.\w+$/, '') || 'object'
  const session = new Session({
    file,
    key,
    signed: options.signed === true,
    ordered: options.ordered === true,
    limits: readLimits(options),
    actAs: options.user === undefined ? undefined : { user: options.user, claims: options.claims },
    notify
  })
  const take = async (version: string | CliError): Promise<void> => {
    try {
      if (version instanceof CliError) throw version
      const deployed = await session.save(version)
      const warnings = await check(version, options.ordered)
      for (const warning of warnings) notify(`note: ${showWarning(file, warning)}`)
      withNodeWarnings(file, { warnings }, deployed.warnings, {}, { ...terminal, err: notify })
    } catch (error) {
      notify(explain(error, false))
      if (session.hasCode) notify('the code before it runs on')
    }
  }
  const follow = async (): Promise<void> => {
    for await (const version of versions) await take(version)
  }

  if (first.value !== undefined) await take(first.value)
  notify(
    `${file} runs in five simulated nodes. Type get, put VALUE, advance 1h, or help; save the file to change it.`
  )
  const following = follow()
  const ticking = setInterval(() => void session.pass(TICK_MS), TICK_MS)
  try {
    await Promise.race([prompt.read(session), following])
  } finally {
    clearInterval(ticking)
    end.abort()
    await following
    await session.close()
  }
}

/** Reads commands. Output that arrives in the meantime appears above the line being typed. */
class Prompt {
  readonly #terminal: Terminal
  readonly #words: readonly string[]
  /** Whether the session is interactive. Otherwise a script sends the lines. */
  readonly #isInteractive: boolean
  /** Set while the user is typing a line. */
  #typing: Interface | undefined

  constructor(terminal: Terminal, words: readonly string[]) {
    this.#terminal = terminal
    this.#words = words
    this.#isInteractive =
      terminal.input === process.stdin && process.stdin.isTTY && process.stdout.isTTY
  }

  notify(text: string): void {
    if (this.#typing !== undefined) {
      cursorTo(process.stdout, 0)
      clearLine(process.stdout, 1)
    }
    this.#terminal.err(text)
    this.#typing?.prompt(true)
  }

  /**
   * Resolves at the end of the input, at `exit` and at Ctrl-C.
   * @throws CliError COMMANDS_FAILED if commands of a script failed
   */
  async read(session: Session): Promise<void> {
    const input = this.#terminal.input ?? Readable.from([])
    if (!this.#isInteractive) return this.#execute(scriptLines(input), session)
    const completer = (line: string) => [this.#words.filter((word) => word.startsWith(line)), line]
    const lines = createInterface({ input, output: process.stdout, completer })
    const interrupted = new Promise<void>((resolve) => lines.once('SIGINT', resolve))
    await Promise.race([this.#execute(lines, session, lines), interrupted]).finally(() =>
      lines.close()
    )
  }

  async #execute(
    lines: AsyncIterable<string>,
    session: Session,
    editor?: Interface
  ): Promise<void> {
    let failed = 0
    const next = (): void => {
      this.#typing = editor
      editor?.setPrompt(session.prompt)
      editor?.prompt()
    }
    next()
    for await (const line of lines) {
      this.#typing = undefined
      if (EXIT.test(line)) break
      try {
        const answer = await session.type(line)
        if (answer !== '') this.#terminal.out(answer)
      } catch (error) {
        failed++
        this.#terminal.err(explain(error, false))
      }
      next()
    }
    this.#typing = undefined
    if (failed > 0 && !this.#isInteractive)
      throw new CliError('COMMANDS_FAILED', `${plural(failed, 'command')} failed`, { failed })
  }
}

async function* scriptLines(input: Readable): AsyncGenerator<string> {
  try {
    yield* linesOf(input.map((part) => Buffer.from(part)))
  } catch (error) {
    throw isNotText(error)
      ? invalidInput('-', 'is not UTF-8; save it as UTF-8. Earlier lines may have run')
      : error
  }
}
