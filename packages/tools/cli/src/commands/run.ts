// halley run …: starts, follows, signals, cancels and resumes the runs of workflows, lists them,
// shows one as a timeline, and replays one on this machine (docs/build/runs.md). An error with the
// detail `method` comes from the workflow, and gives the exit code 3.
import { endingError, RUN_FILTERS, RUN_STATES } from '@halley/aso/run'
import {
  askUntilAnswered,
  CliError,
  type Command,
  classArgument,
  columns,
  DEFAULT_NODE,
  failoverOf,
  getJson,
  grouped,
  keyArgument,
  methodArguments,
  type NodeOptions,
  type NodesOptions,
  nodesOf,
  outputDrained,
  pagesOf,
  printableLine,
  printData,
  printValue,
  quoted,
  type Reply,
  Retries,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { toJson } from '@halley/model'
import { Option } from 'commander'
import type { ListedRun, RunFilter, RunStatus, RunsPage } from 'halley'
import { replay } from '../runs/replay.ts'
import { countRuns, readJournal, runPath } from '../runs/requests.ts'
import {
  type ShownTimeline,
  showCounts,
  showError,
  showFailedCleanups,
  showRuns,
  showStatus,
  showTimeline
} from '../runs/show.ts'
import { changesAt } from './watch.ts'

export function addRun(program: Command, terminal: Terminal): void {
  const parent = program
    .command('run')
    .description(
      'Start, follow and manage workflow runs. To deploy a workflow, use "halley deploy FILE".'
    )
  for (const add of [
    addStart,
    addFollow,
    addSignal,
    addCancel,
    addResume,
    addList,
    addShow,
    addJournal,
    addReplay
  ])
    add(parent, terminal)
  parent.examples(
    'halley run start fulfil order-7 --follow',
    'halley run list fulfil --state failed',
    'halley run show fulfil order-7'
  )
}

function runCommand(parent: Command, name: string, description: string): Command {
  return parent
    .command(name)
    .description(description)
    .argument('<workflow>', 'name of the workflow', classArgument)
    .argument('<id>', 'name of the run', keyArgument)
}

/** Posts with one id for all retries, so that the request takes effect once. */
async function post<Body = Reply['body']>(
  options: NodeOptions,
  path: string,
  body: unknown
): Promise<Body> {
  return (await askUntilAnswered(options, { method: 'POST', path, body })).body as Body
}

/** The flags of `start`, `resume` and `replay`. */
interface RunCommand extends NodeOptions {
  readonly follow?: boolean
  readonly all?: boolean
  readonly cleanups?: boolean
  readonly retry?: boolean
  readonly journal?: string
}

const JSON_OR_TEXT =
  'parsed as JSON if possible, and otherwise a string; write \'"12"\' for the string 12'

function addStart(parent: Command, terminal: Terminal): void {
  const command = runCommand(
    parent,
    'start',
    'Start a run, unless a run with this id already exists.'
  )
    .argument('[arguments...]', `arguments, each ${JSON_OR_TEXT}`)
    .option('--follow', 'follow the run until it ends, and print its result')
    .withSignIn()
    .withNode()
    .examples(`halley run start fulfil order-7 '{"tea": 2}' --follow`)
    .action(async (name: string, id: string, typed: string[], options: RunCommand) => {
      const body = await post(options, runPath(name, id), toJson(methodArguments(command, typed)))
      const text = printableLine(
        `${name}/${id} ${body.isNew ? 'has started' : 'had started before, and keeps its arguments'}`
      )
      if (!options.follow) return terminal.out(options.json ? JSON.stringify(body) : text)
      if (!options.json) terminal.err(text)
      await follow(name, id, options, terminal)
    })
}

function addFollow(parent: Command, terminal: Terminal): void {
  runCommand(
    parent,
    'follow',
    'Print the progress of a run until it ends, and then its result. Progress goes to standard error. The exit code is 3 if the run fails or is cancelled.'
  )
    .withSignIn()
    .withNodes(DEFAULT_NODE)
    .examples('halley run follow fulfil order-7')
    .action((name: string, id: string, options: NodesOptions) =>
      follow(name, id, options, terminal)
    )
}

async function follow(
  name: string,
  id: string,
  options: NodesOptions,
  terminal: Terminal
): Promise<void> {
  const node = nodesOf(options.node)
  let shown: string | undefined
  const anyNode = { failover: failoverOf(node), ...options, node: node[0] as string }
  for await (const { value, error } of changesAt(runPath(name, id, 'watch'), options, terminal)) {
    // The run may not exist yet, because a method of a class is just starting it. This get waits a
    // second for the run, and throws if it does not appear.
    if (error?.code === 'RUN_UNKNOWN') await getJson(anyNode, `${runPath(name, id)}?wait=1s`)
    // An error that names a method comes from the run itself. Others are shown, and may pass.
    if (error !== undefined && 'method' in error && error.code !== 'RUN_UNKNOWN')
      throw new CliError(error.code, error.message, { method: 'status' })
    const status = value as RunStatus | undefined
    const text =
      status === undefined ? printableLine(`no answer: ${error?.message}`) : showStatus(status)
    if (options.json && status !== undefined) terminal.out(JSON.stringify(status))
    if (!options.json && text !== shown) terminal.err(`${new Date(wallMs()).toISOString()} ${text}`)
    shown = text
    if (status?.endedAt === undefined) continue
    throwIfFailed(status)
    return options.json ? undefined : printValue(terminal, status.result ?? null)
  }
}

/**
 * Throws the error with which a run has ended. It is marked as a method's error, so the exit code
 * is 3.
 */
function throwIfFailed({ error, cleanupError }: RunStatus): void {
  if (error === undefined) return
  const { code, message, ...place } = endingError(error, cleanupError)
  throw new CliError(code, message, { ...place, method: 'result' })
}

function addSignal(parent: Command, terminal: Terminal): void {
  const command = runCommand(
    parent,
    'signal',
    'Send a signal to a run. The signal is queued until the run reads it with comet.receive.'
  )
    .argument('<signal>', 'name of the signal', keyArgument)
    .argument('[value]', `value, ${JSON_OR_TEXT} (default: null)`)
    .withSignIn()
    .withNode()
    .examples('halley run signal fulfil order-7 rating 5')
    .action(
      async (name: string, id: string, signal: string, typed = 'null', options: NodeOptions) => {
        const body = toJson(methodArguments(command, [typed])[0] ?? null)
        await post(options, runPath(name, id, 'signals', signal), body)
        terminal.out(options.json ? '{}' : printableLine(`${name}/${id} has the signal ${signal}`))
      }
    )
}

function addCancel(parent: Command, terminal: Terminal): void {
  runCommand(
    parent,
    'cancel',
    'Cancel a run. Steps in flight finish first, and every later step throws, except inside comet.cleanup. Completed steps are not undone. If you cancel again, the run ends as soon as its cleanup has had ten seconds.'
  )
    .option('--reason <text>', 'reason to include in the run’s error message (default: none)')
    .option('--force', 'end the run immediately, and skip its cleanup')
    .withSignIn()
    .withNode()
    .examples("halley run cancel fulfil order-7 --reason 'a duplicate'")
    .action(
      async (
        name: string,
        id: string,
        options: NodeOptions & { reason?: string; force?: boolean }
      ) => {
        await post(options, runPath(name, id, 'cancel'), {
          reason: options.reason,
          force: options.force
        })
        terminal.out(options.json ? '{}' : printableLine(`${name}/${id} is cancelled`))
      }
    )
}

/**
 * The states in which a run can be resumed. A run in another state may have a `cleanupError` too,
 * but no resume repairs that.
 */
const RESUMABLE = ['failed', 'cancelled']

function addResume(parent: Command, terminal: Terminal): void {
  const command = parent
    .command('resume')
    .description(
      'Resume failed runs with the workflow’s latest code. This also resumes the failed cleanup of a cancelled run. A run is left unchanged if the new code does not replay its recorded steps. The exit code is 3 if a run cannot be resumed.'
    )
    .argument('<workflow>', 'name of the workflow', classArgument)
    .argument('[id]', 'name of the run', keyArgument)
    .option('--all', 'resume all failed runs of the workflow')
    .option('--cleanups', 'with --all: resume the runs whose cleanup failed instead')
    .option(
      '--retry',
      'first retry the step whose outcome made the run fail, such as an HTTP request'
    )
    .withNode()
    .examples('halley run resume fulfil order-7', 'halley run resume fulfil --all')
    .action(async (name: string, id: string | undefined, options: RunCommand) => {
      if ((id === undefined) === !options.all) command.error('error: name either a run or --all')
      if (id === undefined) await resumeAll(name, options, terminal)
      else await resumeRun(name, id, options, terminal)
    })
}

/** @throws CliError, also if the run or its cleanup fails again */
async function resumeRun(
  name: string,
  id: string,
  options: RunCommand,
  terminal: Terminal
): Promise<void> {
  const status = await post<RunStatus>(options, runPath(name, id, 'resume'), {
    retry: options.retry
  })
  if (status.state === 'failed' || status.cleanupError) throwIfFailed(status)
  const text = `${printableLine(`${name}/${id}`)} has version ${status.version}, and is ${showStatus(status)}`
  terminal.out(options.json ? JSON.stringify({ id, ...status }) : text)
  if (status.inheritedCleanupError && !options.json)
    terminal.err(
      `It stays listed until you delete it, because a cleanup has failed ${showError(status.inheritedCleanupError)}`
    )
}

/** @throws CliError COMMANDS_FAILED at the end, if some runs did not continue */
async function resumeAll(name: string, options: RunCommand, terminal: Terminal): Promise<void> {
  let listed = 0
  let tried = 0
  let failed = 0
  const state = options.cleanups ? 'cleanup-failed' : 'failed'
  for await (const runs of runPages(name, state, Infinity, new Retries(options, terminal)))
    for (const run of runs) {
      listed++
      if (!RESUMABLE.includes(run.state)) continue
      tried++
      await resumeRun(name, run.id, options, terminal).catch((error: unknown) => {
        // An error that names a method concerns only this run. Any other ends the command.
        if (!(error instanceof CliError) || error.details.method === undefined) throw error
        const { code, message, details } = error
        failed++
        terminal.err(
          options.json
            ? JSON.stringify({ id: run.id, error: { code, message } })
            : `${printableLine(`${name}/${run.id}`)}: ${showError({ ...details, code, message })}`
        )
      })
    }
  const none = `no ${options.cleanups ? 'cleanup' : 'run'} of ${name}`
  if (tried === 0 && !options.json)
    terminal.out(`${none} ${listed ? 'can be resumed' : 'has failed'}`)
  const message = `${grouped(failed)} of ${grouped(tried)} runs did not continue`
  if (failed > 0) throw new CliError('COMMANDS_FAILED', message, { failed, method: 'resume' })
}

const LISTED = 20

function addList(parent: Command, terminal: Terminal): void {
  const command = parent
    .command('list')
    .description(
      'List the latest runs of a workflow. If you name no workflow, the command counts the runs of each. With --json, the output has one line per item.'
    )
    .argument('[workflow]', 'name of the workflow', classArgument)
    .addOption(
      new Option('--state <state>', 'list only the runs in this state').choices(RUN_FILTERS)
    )
    .integer('--limit <count>', 'maximum number of runs to list', [1, 1e9], LISTED)
    .withNode()
    .examples('halley run list', 'halley run list fulfil --state failed --limit 100')
    .action(
      async (
        name: string | undefined,
        options: NodeOptions & { state?: RunFilter; limit?: number }
      ) => {
        const { state, limit = LISTED, json } = options
        if (name === undefined && (state ?? options.limit) !== undefined)
          command.error("error: missing required argument 'workflow'")
        if (name === undefined) return listWorkflows(options, terminal)
        const counts = json ? undefined : (await countRuns(options, name))[0]
        if (counts !== undefined) terminal.out(`${name}: ${showCounts(counts)}`)
        const retries = new Retries(options, terminal)
        const pages = state
          ? runPages(name, state, limit, retries)
          : [await latestOf(name, limit, retries)]
        for await (const runs of pages) {
          if (runs.length > 0)
            terminal.out(json ? runs.map((run) => JSON.stringify(run)).join('\n') : showRuns(runs))
          if (!(await outputDrained())) return
        }
      }
    )
}

async function listWorkflows(options: NodeOptions, terminal: Terminal): Promise<void> {
  const workflows = await countRuns(options)
  const rows = workflows.map(({ name, runs, failedCleanups }) => [
    name,
    ...RUN_STATES.map(
      (state) =>
        grouped(runs[state]) + (state === 'cancelled' ? showFailedCleanups(failedCleanups) : '')
    )
  ])
  if (options.json) for (const one of workflows) terminal.out(JSON.stringify(one))
  else if (rows.length === 0)
    terminal.out('there are no workflows; "halley deploy FILE" deploys one')
  else terminal.out(columns([['workflow', ...RUN_STATES], ...rows]))
}

/**
 * The latest runs in any state. The index of runs sorts by state first, so this takes one query for
 * each state.
 */
async function latestOf(name: string, limit: number, retries: Retries): Promise<RunsPage['runs']> {
  // A run whose state changes meanwhile may be found twice.
  const byId = new Map<string, ListedRun>()
  for (const state of RUN_STATES)
    for await (const runs of runPages(name, state, limit, retries))
      for (const run of runs) byId.set(run.id, run)
  return [...byId.values()].sort((a, b) => b.startedAt - a.startedAt).slice(0, limit)
}

/** The latest runs in this state, one page at a time. */
async function* runPages(name: string, state: RunFilter, limit: number, retries: Retries) {
  let left = limit
  const read = (next?: string) =>
    retries.get<RunsPage>(withQuery(runPath(name), { state, limit: Math.min(left, 1_000), next }))
  for await (const { runs } of pagesOf(read)) {
    yield runs
    left -= runs.length
    if (left <= 0) return
  }
}

const SHOWN = 200

function addShow(parent: Command, terminal: Terminal): void {
  runCommand(parent, 'show', 'Show a run as a timeline of its steps and signals.')
    .integer(
      '--last <count>',
      'maximum number of lines to show, not counting the start and the pending steps',
      [1, 100_000],
      SHOWN
    )
    .withNode()
    .examples('halley run show fulfil order-7')
    .action(async (name: string, id: string, options: NodeOptions & { last?: number }) => {
      const path = `${runPath(name, id, 'timeline')}?limit=${options.last ?? SHOWN}`
      const timeline = await getJson<ShownTimeline>(options, path)
      if (options.json) return terminal.out(JSON.stringify(timeline))
      terminal.out(showTimeline(`${name}/${id}`, timeline))
      const run = printableLine(`${name} ${quoted(id)}`)
      if (timeline.status.state === 'failed')
        terminal.out(
          `"halley run replay ${run}" tries a fix here. After its deploy, "halley run resume ${run}" continues the run.`
        )
      if (timeline.status.cleanupError && RESUMABLE.includes(timeline.status.state))
        terminal.out(
          `Once the cause is fixed, "halley run resume ${run}" continues the cleanup. Add --retry if a step has failed.`
        )
    })
}

function addJournal(parent: Command, terminal: Terminal): void {
  runCommand(
    parent,
    'journal',
    'Print the status and the whole journal of a run as JSON, for "halley run replay --journal".'
  )
    .withNode()
    .examples('halley run journal fulfil order-7 > order-7.json')
    .action(async (name: string, id: string, options: NodeOptions) => {
      const journal = toJson((await readJournal(options, name, id)) as never)
      printData(terminal, `${JSON.stringify(journal)}\n`)
    })
}

function addReplay(parent: Command, terminal: Terminal): void {
  runCommand(
    parent,
    'replay',
    'Replay a run’s journal on this machine, and print what the code logs. Nothing is sent or stored. The exit code is 3 if the code throws, or takes different steps from those in the journal.'
  )
    .argument('[file]', 'module of the workflow (default: the project’s module with that name)')
    .option(
      '--journal <file>',
      'file with the output of "halley run journal" (default: fetched from the node)'
    )
    .withNode()
    .examples(
      'halley run replay fulfil order-7',
      'halley run replay fulfil order-7 fixed.ts --journal order-7.json'
    )
    .action((name: string, id: string, file: string | undefined, options: RunCommand) =>
      replay(name, id, file, options, terminal)
    )
}
