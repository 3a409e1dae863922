// `console`, which formats values much as Node.js does and writes to the event's log.
import { log } from '../host.js'

/**
 * @typedef {string | number | bigint | boolean | symbol | null | undefined | Function | Error |
 *   ShownObject} Shown any value
 */
/** @typedef {{ [Symbol.toStringTag]?: string, [key: string]: Shown }} ShownObject */

/** @param {string} text */
const quoted = (text) => "'" + JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"') + "'"

/**
 * Shows the first 50 items between `open` and `close`. `size` is the number of all items.
 * @type {<Item>(open: string, items: Item[], size: number, show: (item: Item) => string, close:
 *   string) => string}
 */
const listed = (open, items, size, show, close) => {
  const shown = items.slice(0, 50).map(show)
  if (size > 50) shown.push('… ' + (size - 50) + ' more')
  return size === 0 ? open + close : open + ' ' + shown.join(', ') + ' ' + close
}

/**
 * Shows a value as text. `parents` are the objects that enclose it.
 * @param {Shown} value
 * @param {unknown[]} parents
 * @returns {string}
 */
const inspect = (value, parents) => {
  if (typeof value === 'string') return parents.length === 0 ? value : quoted(value)
  if (typeof value === 'bigint') return value + 'n'
  if (typeof value === 'function') return '[Function: ' + (value.name || 'anonymous') + ']'
  if (typeof value !== 'object' || value === null) return String(value)
  // An error is shown with its stack, without the frames of the sandbox's own scripts.
  if (value instanceof Error)
    return (value + '\n' + (value.stack ?? ''))
      .split('\n')
      .filter((line) => line && !line.includes('(sandbox'))
      .join('\n')
  if (value instanceof RegExp) return String(value)
  if (value instanceof Date || value[Symbol.toStringTag]?.startsWith?.('URL'))
    return /** @type {{ toJSON?(): string }} */ (value).toJSON?.() ?? String(value)
  if (parents.includes(value)) return '[Circular]'
  if (parents.length > 2) return Array.isArray(value) ? '[Array]' : '[Object]'
  const path = [...parents, value]
  /** @param {Shown} item */
  const show = (item) => inspect(item, path)
  if (Array.isArray(value)) return listed('[', value, value.length, show, ']')
  const kind = value[Symbol.toStringTag]
  if (value instanceof Map)
    return listed(
      'Map {',
      value.entries().take(50).toArray(),
      value.size,
      ([key, item]) => show(key) + ' => ' + show(item),
      '}'
    )
  if (value instanceof Set || (ArrayBuffer.isView(value) && 'length' in value))
    return listed(
      kind + ' [',
      /** @type {Set<Shown>} */ (value).values().take(50).toArray(),
      /** @type {number} */ (value.size ?? value.length),
      show,
      ']'
    )
  const keys = Object.keys(value)
  return listed(
    typeof kind === 'string' ? kind + ' {' : '{',
    keys,
    keys.length,
    (key) => (/^[\w$]+$/.test(key) ? key : quoted(key)) + ': ' + show(value[key]),
    '}'
  )
}

/** @type {Record<string, (value: string) => unknown>} */
const SPECIFIERS = {
  s: (value) => inspect(value, []),
  d: parseInt,
  i: parseInt,
  f: parseFloat,
  j: JSON.stringify,
  c: () => ''
}

/** @param {Shown[]} parts */
const print = (...parts) => {
  const rest = parts.slice(1)
  /**
   * @param {string} all
   * @param {string} letter
   */
  const fill = (all, letter) =>
    letter === '%'
      ? '%'
      : rest.length === 0
        ? all
        : (SPECIFIERS[letter] ?? SPECIFIERS.s)(/** @type {string} */ (rest.shift()))
  // If the first of several arguments is a string, its specifiers, such as `%s`, use up the next
  // ones.
  const first =
    typeof parts[0] === 'string' && rest.length > 0
      ? [parts[0].replace(/%([sdifjoOc%])/g, /** @type {() => string} */ (fill))]
      : parts.slice(0, 1)
  log([...first, ...rest].map((part) => inspect(part, [])).join(' '))
}

const counts = new Map()
const ignore = () => {}

export default {
  /** @type {Record<string, (...parts: Shown[]) => void>} */
  console: {
    log: print,
    info: print,
    warn: print,
    error: print,
    debug: print,
    dirxml: print,
    group: print,
    groupCollapsed: print,
    dir: (value) => print(value),
    table: (value) => print(value),
    trace: (...parts) => print(...parts, Object.assign(new Error(), { name: 'Trace' })),
    assert: (holds, ...parts) => {
      if (!holds) print('Assertion failed' + (parts.length === 0 ? '' : ':'), ...parts)
    },
    count: (label = 'default') =>
      print(
        /** @type {string} */ (label) + ':',
        counts.set(label, (counts.get(label) ?? 0) + 1).get(label)
      ),
    countReset: (label = 'default') => {
      counts.delete(label)
    },
    // The clock stands still during an event.
    time: ignore,
    timeLog: ignore,
    timeEnd: ignore,
    groupEnd: ignore,
    clear: ignore
  }
}
