// Measures every feature through each interface that has it, at a usual size and at ten times that.
// It shows which rows cost far more than their baseline, and which grow faster than their work.
import { CLASSES } from '../breadth/classes.ts'
import { INTERFACES, type InterfaceName, type Subject } from '../breadth/interfaces.ts'
import { measure, type Pace, type Row, type Trial } from '../breadth/row.ts'
import { SERVERS } from '../breadth/servers.ts'
import { VALUES } from '../breadth/values.ts'
import { count, figure, ratio, table } from '../figures.ts'
import { isInstalled } from '../systems/program.ts'

const ROWS: Readonly<Record<string, Row>> = { ...VALUES, ...CLASSES, ...SERVERS }
const NAMES = Object.keys(INTERFACES) as InterfaceName[]

/** The baseline where etcd lacks the feature. It always runs, and warms up the nodes. */
const PLAIN = 'set'
const SCALE = 10
/** A row is marked if it grows this many times faster than its work. Less may be noise. */
const TOLERANCE = 2

const USUAL: Pace = { warmUpMs: 100, roundMs: 50, rounds: 3 }
const ONCE: Pace = { warmUpMs: 0, roundMs: 0, rounds: 1 }
const FIRST_WARM_UP_MS = 1_000
/** `--short` divides the sizes by this. */
const SHORT_DIVISOR = 10

export interface Line extends Pick<Row, 'what' | 'size' | 'work' | 'beside' | 'countsRequests'> {
  /** Milliseconds of CPU at the usual size, and at the larger one. */
  readonly ms: Partial<Record<InterfaceName, readonly [number, number]>>
}

export type BreadthResult = Readonly<Record<string, Line>>

/** The rows and interfaces that the input names, with their baselines. All, if it names none. */
export function choose(input = '') {
  const words = input
    .split(',')
    .map((word) => word.trim().toLowerCase())
    .filter(Boolean)
  const named = NAMES.filter((name) => words.includes(name.toLowerCase()))
  const rows = words.filter((word) => Object.hasOwn(ROWS, word))
  if (named.length + rows.length < new Set(words).size)
    throw new RangeError(
      `${input} is not a list of rows (${Object.keys(ROWS).join(', ')}) and interfaces (${NAMES.join(', ')}).`
    )
  const needed = [PLAIN, ...rows, ...rows.map((name) => ROWS[name]!.beside)]
  return {
    rows: Object.keys(ROWS).filter((name) => rows.length === 0 || needed.includes(name)),
    interfaces:
      named.length > 0 ? named : NAMES.filter((name) => name !== 'etcd' || isInstalled('etcd'))
  }
}

export async function bench(input?: string, isShort = false): Promise<BreadthResult> {
  const { rows, interfaces } = choose(input)
  await using running = new AsyncDisposableStack()
  const subjects = new Map<InterfaceName, Subject>()
  for (const name of interfaces) subjects.set(name, await INTERFACES[name](running))
  const result: Record<string, Line> = {}
  let trials = 0
  for (const name of rows) {
    const row = ROWS[name]!
    const { what, work, beside, countsRequests, verb, isCold } = row
    const size = isShort ? Math.max(2, row.size / SHORT_DIVISOR) : row.size
    const pace =
      isShort || isCold ? ONCE : { ...USUAL, ...(name === PLAIN && { warmUpMs: FIRST_WARM_UP_MS }) }
    const ms: Line['ms'] = {}
    for (const [through, warm] of subjects) {
      if (warm.verbs[verb] === undefined || row.skips?.includes(through)) continue
      await using stack = new AsyncDisposableStack()
      const sides = await Array.fromAsync([size, SCALE * size], async (size) => {
        const subject = isCold ? await INTERFACES[through](stack) : warm
        const pids = [...subject.pids]
        const trial = { ...subject, name: `trial${++trials}x`, size, stack, pids } as Trial
        return { act: await row.prepare(subject.verbs[verb]!, trial), pids }
      })
      ms[through] = (await measure(sides, pace)).map(figure) as [number, number]
    }
    if (Object.keys(ms).length > 0)
      result[name] = {
        what,
        size,
        work,
        ms,
        ...(beside && { beside }),
        ...(countsRequests && { countsRequests })
      }
    process.stderr.write(`${name} ${JSON.stringify(ms)}\n`)
  }
  return result
}

function cellOf({ work, ms }: Line, through: InterfaceName): string {
  if (ms[through] === undefined) return ''
  const [usual, large] = ms[through]
  const growsTooFast = large > TOLERANCE * usual * (work === 'linear' ? SCALE : 1)
  const cell = `${count(ratio(usual, 1))} → ${count(ratio(large, 1))}`
  return growsTooFast ? `**${cell}** ▲` : cell
}

/** The highest multiple of the baseline at the larger size. */
function multipleOf(line: Line, result: BreadthResult): string {
  const beside = result[line.beside ?? ''] ?? line
  const scale = line.work === 'linear' ? line.size / beside.size : 1
  const etcd = beside.ms.etcd && scale * beside.ms.etcd[1]
  const sets = line.countsRequests ? SCALE * line.size : 1
  const ours = NAMES.filter((name) => name !== 'etcd' && line.ms[name] !== undefined)
  // The start of a command, and the checks of the test network, would hide the other interfaces.
  const usual = ours.filter((name) => name !== 'command' && name !== 'testing')
  const compared = usual.length > 0 ? usual : ours
  if (compared.length === 0) return ''
  const multiples = compared.map((name) =>
    ratio(line.ms[name]![1], etcd ?? sets * result[PLAIN]!.ms[name]![0])
  )
  const plain = line.countsRequests ? 'as many sets' : 'set'
  return `${count(Math.max(...multiples))} × ${etcd === undefined ? plain : 'etcd'}`
}

export function show(result: BreadthResult): string {
  return [
    `The milliseconds of CPU that all processes use, at the size N and at ${SCALE} times that. ▲ marks a cost that grows over ${TOLERANCE} times as fast as the work. The row \`call\` is marked by design, because each call loads and stores its whole state. \`breadth=rows,steps,client\` chooses rows and interfaces.`,
    'Each interface has a lone node, with a data folder except in the test network (`testing`). One operation runs at a time, and its result is checked. The two sizes take turns, for three rounds of 50 ms of CPU after a short warm-up, and the figure is the median. It is higher than under sustained load, and deferred work may land in the next row, so repeat a surprising row alone. Imports, exports, backups and restores run once, on a new node. The column HTTP also has the servers, the tracker, pages and webhooks, whose figures include much of their warm-up.',
    'The last column compares the most expensive interface with a baseline. It ignores the command, which mostly pays for its start, and the test network, which drops caches on purpose, if there are other interfaces. The baseline is etcd 3.4 through its JSON gateway, which imports by transactions of 100 puts. Other listings and large bodies are compared with as many of its keys or bytes. Otherwise the baseline is a set of 100 bytes through the same interface, or one for each request if N counts requests.',
    table(
      ['row', 'what', 'N', 'work', ...NAMES, `at ${SCALE} N`],
      Object.entries(result).map(([name, line]) => [
        name,
        line.what,
        line.size,
        line.work,
        ...NAMES.map((through) => cellOf(line, through)),
        multipleOf(line, result)
      ])
    )
  ].join('\n\n')
}
