// What the suite `duel` measures, and how its input changes that.

export interface Settings {
  readonly nodes: number
  readonly keys: number
  /** What each key holds. */
  readonly bytes: number
  /** The share of the requests that write. */
  readonly writes: number
  /** Requests in flight at each cluster. */
  readonly clients: number
  /** Requests a second at each cluster, once it is warm. With 0, `clients` sets the pace. */
  readonly rate: number
  /**
   * The number of requests that warm each cluster up. With five processes, V8 needs about 100,000
   * to compile their paths.
   */
  readonly warm: number
  /**
   * How long the measurement lasts. Less than 20 s may miss the checkpoint that a node makes every
   * 10 s, or count it twice.
   */
  readonly seconds: number
}

export interface Row {
  readonly title: string
  readonly workload: 'values' | 'objects' | 'class'
  readonly settings: Settings
}

export interface Plan {
  /** Commits, folders of checkouts, or `etcd`. The first is the baseline. */
  readonly sides: readonly string[]
  readonly rows: readonly Row[]
}

const FULL: Settings = {
  nodes: 5,
  keys: 10_000,
  bytes: 1_000,
  writes: 0.2,
  clients: 64,
  rate: 0,
  warm: 100_000,
  seconds: 40
}
const SHORT: Settings = { ...FULL, nodes: 3, keys: 50, warm: 50, seconds: 2 }

const ROWS: Readonly<Record<string, Omit<Row, 'settings'> & { readonly rate?: number }>> = {
  values: { title: 'plain values', workload: 'values' },
  objects: { title: 'active objects', workload: 'objects' },
  class: { title: 'calls of a class', workload: 'class' },
  paced: { title: 'values at a fixed rate', workload: 'values', rate: 150 }
}

/** For each setting, the values that it takes. */
const RANGES: Readonly<
  Record<keyof Settings, { least: number; most?: number; hasFractions?: true }>
> = {
  nodes: { least: 3 },
  keys: { least: 1 },
  bytes: { least: 1 },
  writes: { least: 0, most: 1, hasFractions: true },
  clients: { least: 1 },
  rate: { least: 0 },
  warm: { least: 0 },
  seconds: { least: 1 }
}

/** @param input such as `v1,.,objects,writes=0.5` @throws RangeError if it is invalid */
export function planOf(input: string, isShort: boolean): Plan {
  const words = input
    .split(',')
    .map((word) => word.trim())
    .filter((word) => word !== '')
  const given = Object.fromEntries(words.filter((word) => word.includes('=')).map(settingOf))
  const names = words.filter((word) => Object.hasOwn(ROWS, word))
  const sides = words.filter((word) => !word.includes('=') && !names.includes(word))
  const rows = Object.entries(ROWS)
    .filter(([name]) => names.length === 0 || names.includes(name))
    .map(([, { rate = 0, ...row }]) => ({
      ...row,
      settings: { ...(isShort ? SHORT : FULL), rate, ...given }
    }))
  return { sides: sides.length > 1 ? sides : [sides[0] ?? 'HEAD', '.'], rows }
}

function settingOf(word: string): [string, number] {
  const [name = '', text = ''] = word.split('=').map((part) => part.trim())
  if (!Object.hasOwn(RANGES, name))
    throw new RangeError(
      `There is no setting ${name}. The settings are ${Object.keys(RANGES).join(', ')}.`
    )
  const { least, most = Number.POSITIVE_INFINITY, hasFractions } = RANGES[name as keyof Settings]
  const value = text === '' ? Number.NaN : Number(text)
  if (value >= least && value <= most && (hasFractions || Number.isInteger(value)))
    return [name, value]
  const wanted = hasFractions
    ? `a number from ${least} to ${most}`
    : `a whole number of at least ${least}`
  throw new RangeError(`${word}: ${name} is ${wanted}.`)
}
