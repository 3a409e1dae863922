// Compares two interface reports, and finds the breaking changes. A line is `NAME: TYPE`, or `NAME?: TYPE` for something optional, or
// `NAME!: TYPE` for something that callers must supply.

interface Line {
  readonly text: string
  readonly mark: string
  readonly type: string
}

/** @returns a line for each thing that is gone, has changed, or is newly required */
export function broken(before: string, now: string): string[] {
  const [old, present] = [parse(before), parse(now)]
  const lost = [...old].flatMap(([name, one]) => {
    const other = present.get(name)
    if (other !== undefined) return isKept(name, one, other) ? [] : `changed: ${one.text}  →  ${other.text}`
    // A method has a line of its own only if some function accepts its object. The lines for its arguments and result are what count.
    if (one.type === 'function' && isIn(present, name)) return []
    const [whole = name] = /^\S+ [^\s.(:[]+/.exec(name) ?? []
    return `gone: ${isIn(present, whole) ? one.text : whole}`
  })
  const demanded = [...present].filter(
    ([name, { mark }]) => mark === '!' && !isIn(old, name) && isIn(old, name.replace(OWN_NAME, ''))
  )
  return [...new Set(lost), ...demanded.map(([, { text }]) => `required now: ${text}`)]
}

/** The lines of `now` whose names are new. */
export function added(before: string, now: string): string[] {
  const old = parse(before)
  return [...parse(now)].filter(([name]) => !old.has(name)).map(([, { text }]) => text)
}

function parse(report: string): Map<string, Line> {
  const lines = report.matchAll(/^(.+?)([?!]?): (.*)$/gm)
  return new Map([...lines].map(([text, name = '', mark = '', type = '']) => [name, { text, mark, type }]))
}

/** The last part of a name: a member, an argument, or a flag. */
const OWN_NAME = /(?:\.\w+|\(\d+\)| --\S+)$/

function isIn(lines: ReadonlyMap<string, Line>, owner: string): boolean {
  return [...lines.keys()].some(
    (name) => name.startsWith(owner) && /^(?:$|[ .([])/.test(name.slice(owner.length))
  )
}

function isKept(name: string, old: Line, present: Line): boolean {
  const mayLack = (line: Line) => line.mark === '?'
  // An argument may become optional, because callers can still pass it.
  if (mayLack(old) !== mayLack(present) && !(name.endsWith(')') && mayLack(present))) return false
  // For the same reason, the elements of an argument may become optional.
  if (/\(\d+\)$/.test(name) && present.type === old.type.replace(/^(ReadonlyArray<.*)>$/, '$1 | undefined>'))
    return true
  // A union of string literals may gain members.
  const known = new Set(present.type.match(WORD))
  return (
    withoutWords(old) === withoutWords(present) &&
    (old.type.match(WORD) ?? []).every((word) => known.has(word))
  )
}

const WORD = /"[^"]*"/g

function withoutWords({ type }: Line): string {
  return type.replace(/"[^"]*"(?: \| "[^"]*")*/g, '""')
}
