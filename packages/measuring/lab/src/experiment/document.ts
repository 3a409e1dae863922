// Parses the YAML of an experiment file, and collects its faults: the mistakes in the file. Nothing
// here throws. A method that meets a fault records it with its line, and returns undefined or an
// empty list, so that one reading reports all faults.
import {
  isAlias,
  isCollection,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  parseDocument,
  type YAMLMap
} from 'yaml'
import { joinWithOr } from './quantities.ts'

export interface Fault {
  /** Counted from 1. It is 0 if the fault has no line, as when the whole file is too long. */
  readonly line: number
  readonly text: string
}

/** One key of a YAML mapping, with its value. */
export interface Entry {
  readonly name: string
  /** The name before aliases such as α are replaced. */
  readonly written?: string
  readonly line: number
  readonly value: Node | null
}

export const MAX_CHARACTERS = 1_000_000
export const TOO_LONG = 'the file is longer than 1 MB'

/**
 * The parser needs up to a kilobyte of memory for each token. One value, with its punctuation and
 * blanks, has about four tokens.
 */
const MAX_TOKENS = 150_000
const TOO_MANY = `the file has more than ${MAX_TOKENS} tokens of YAML; split the experiment`

/** Aliases for the symbols that papers use. */
const SYMBOLS: Readonly<Record<string, string>> = { α: 'alpha', N: 'n', R: 'r', W: 'w' }

export class ExperimentDocument {
  readonly faults: Fault[] = []
  readonly #reported = new Set<string>()
  readonly #lines = new LineCounter()
  /** What each alias stands for. */
  readonly #targets = new Map<unknown, Node | undefined>()

  /**
   * Returns the entries at the top level.
   * @param sections the names that the error suggests if the file is not a mapping
   */
  parse(text: string, sections: readonly string[]): Entry[] | undefined {
    if (text.length > MAX_CHARACTERS) return this.addFault(0, TOO_LONG)
    if (/[\0\uFFFD]/.test(text))
      return this.addFault(0, 'the file is not text in UTF-8: save it as UTF-8')
    const tab = text.split('\n').findIndex((line) => /^ *\t[ \t]*[^\s#]/.test(line))
    if (tab >= 0)
      return this.addFault(tab + 1, 'the line begins with a tab: YAML allows only blanks there')
    if (Iterator.from(new Lexer().lex(text)).drop(MAX_TOKENS).next().done !== true)
      return this.addFault(0, TOO_MANY)
    const parsed = parseDocument(text, {
      lineCounter: this.#lines,
      uniqueKeys: false,
      prettyErrors: false
    })
    const [error] = parsed.errors
    if (error === undefined) {
      if (this.#findTargets(parsed.contents, new Map()) > MAX_TOKENS)
        return this.addFault(0, TOO_MANY)
      return this.entries(parsed.contents, 'the file', sections)
    }
    const hint = /indent|nested/i.test(error.message)
      ? ' (are the lines of a group indented alike?)'
      : ''
    return this.addFault(
      this.#lines.linePos(error.pos[0]).line,
      `this is not YAML: ${error.message}${hint}`
    )
  }

  addFault(line: number, text: string): undefined {
    // Several variants and phases can hit the same error. Report it once.
    const id = `${line} ${text}`
    if (!this.#reported.has(id)) this.faults.push({ line, text })
    this.#reported.add(id)
  }

  /** 0 if the node is not from the file. */
  lineOf(node: unknown): number {
    const range = (node as { range?: readonly number[] } | null | undefined)?.range
    return range === undefined || range === null ? 0 : this.#lines.linePos(range[0] as number).line
  }

  /**
   * The entries of a mapping. A dotted name, as in `a.b: 1`, stays one entry.
   * @param what names the mapping, and `allowed` its fields, for the error if the node is not a
   *   mapping
   */
  entries(node: unknown, what: string, allowed: readonly string[], line = 1): Entry[] | undefined {
    const map = this.#resolved(node)
    if (!isMap(map)) {
      const written = map === null ? 'empty' : `'${scalarText(map) ?? 'a list'}'`
      return this.addFault(
        this.lineOf(map) || line,
        `${what} is ${written}; it needs fields: ${joinWithOr(allowed)}`
      )
    }
    const entries = new Map<string, Entry>()
    for (const { key, value } of (map as YAMLMap).items) {
      const written = scalarText(key) ?? ''
      const name = written
        .split('.')
        .map((part) => SYMBOLS[part] ?? part)
        .join('.')
      const at = this.lineOf(key)
      const first = entries.get(name)
      if (first !== undefined)
        this.addFault(at, `'${written}' is repeated, after line ${first.line}`)
      else entries.set(name, { name, written, line: at, value: this.#resolved(value) })
    }
    return [...entries.values()]
  }

  /** The entries below an entry, or none if its value is no mapping. */
  below({ name, value, line }: Entry, allowed: readonly string[], what = name): Entry[] {
    return this.entries(value, what, allowed, line) ?? []
  }

  /**
   * The items of a list that must not be empty, each with the name of the list and its own line.
   */
  items({ name, value: list, line }: Entry, what: string): Entry[] {
    if (!isSeq(list) || list.items.length === 0)
      return this.addFault(line, `${name} needs ${what}, such as [a, b]`) ?? []
    const values = list.items.map((item) => this.#resolved(item))
    return values.map((value) => ({ name, value, line: this.lineOf(value) || line }))
  }

  /** Like `items`, but a single value is a list of one. */
  oneOrMore(entry: Entry, what: string): Entry[] {
    return isScalar(entry.value) ? [entry] : this.items(entry, what)
  }

  /** The texts in a list. Undefined if the value is no list. */
  texts({ value }: Entry): string[] | undefined {
    return isSeq(value)
      ? value.items.map((item) => scalarText(this.#resolved(item)) ?? '')
      : undefined
  }

  /** The text of an entry that must not be empty. */
  text(entry: Entry | undefined): string | undefined {
    if (entry === undefined) return undefined
    const text = scalarText(entry.value)?.trim()
    if (text === undefined || text === '')
      return this.addFault(entry.line, `${entry.name} needs a text`)
    return text
  }

  /**
   * Resolves all aliases in one pass, whereas the parser's `resolve` reads the whole file for each.
   * @returns how many nodes there are, with an alias counted as what it stands for
   */
  #findTargets(node: unknown, anchors: Map<string, { node: Node; size: number }>): number {
    if (isPair(node))
      return this.#findTargets(node.key, anchors) + this.#findTargets(node.value, anchors)
    if (isAlias(node)) {
      const target = anchors.get(node.source)
      this.#targets.set(node, target?.node)
      return target?.size ?? 1
    }
    if (!isNode(node)) return 0
    const own = { node, size: 1 }
    if (node.anchor !== undefined) anchors.set(node.anchor, own)
    if (isCollection(node))
      for (const item of node.items) own.size += this.#findTargets(item, anchors)
    return own.size
  }

  /** Follows an alias. An empty value is null. */
  #resolved(node: unknown): Node | null {
    const found = isAlias(node) ? this.#targets.get(node) : (node as Node)
    return !found || (isScalar(found) && found.value === null) ? null : found
  }
}

/** The scalar's source text, so that YAML does not reinterpret `0x10` and `010`. */
export function scalarText(node: unknown): string | undefined {
  if (!isScalar(node) || node.value === null) return undefined
  return typeof node.value === 'string' ? node.value : (node.source ?? String(node.value))
}
