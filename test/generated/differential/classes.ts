// For the differential test (run.ts): generates a class, edits of it, and arguments for its
// methods. The code is careless on purpose: it forgets `await`, shares and changes objects, throws
// halfway, and sometimes stores something that Halley does not accept as a value.
import type { Prng } from '@halley/basics'

export interface Field {
  /** The name without its prefix. */
  readonly base: string
  readonly prefix: '' | '#' | '_'
  readonly kind: keyof typeof INITIAL
  readonly initial: string
}

export interface Version {
  readonly isOrdered: boolean
  readonly fields: readonly Field[]
  /** The parameters of the methods `m0`, `m1` and so on. All versions have the same. */
  readonly methods: readonly (readonly Parameter[])[]
  /** The statements before the class, and its members. */
  readonly head: string
  readonly members: string
}

export const nameOf = ({ prefix, base }: Field): string => prefix + base

export interface Parameter {
  /** The source text after the parameter's name: its type, or its default. */
  readonly declared: string
  /** Whether an argument has the declared type. Absent if every argument does. */
  readonly accepts?: (arg: unknown) => boolean
  /** Converts an argument from its plain JSON form, such as a number to a Date. */
  readonly convert?: (arg: unknown) => unknown
  readonly isOptional?: true
  draw(prng: Prng): unknown
}

const TEXTS = [
  '',
  'a',
  'b',
  'c',
  '10',
  '2',
  'Zoë',
  '😀',
  'a b',
  'constructor',
  '$undefined',
  '$bytes',
  'length'
]
const NUMBERS = [0, 1, 2, -1, 7, 0.1, 2.5, -0, 2 ** 31, 2 ** 53, 1e21, 5e-324]

const text = (prng: Prng) => prng.pick(TEXTS)
const number = (prng: Prng) => prng.pick(NUMBERS)
const some = <T>(prng: Prng, most: number, draw: (index: number) => T): T[] =>
  Array.from({ length: prng.below(most + 1) }, (_, index) => draw(index))

function anything(prng: Prng, depth = 0): unknown {
  if (prng.chance(0.02))
    return prng.pick([
      new Date(Number.NaN),
      new Map([[1, undefined]]),
      [undefined],
      Number.NaN,
      '\ud800'
    ])
  const draws = [
    () => text(prng),
    () => number(prng),
    () =>
      prng.pick([
        null,
        true,
        false,
        5n,
        -(2n ** 70n),
        Uint8Array.of(0, 255),
        { $undefined: true },
        new Date(-1)
      ]),
    () => new Set(some(prng, 3, () => anything(prng, depth + 1) ?? null)),
    () =>
      new Map(
        some(prng, 3, () => [anything(prng, depth + 1) ?? null, anything(prng, depth + 1) ?? 0])
      ),
    () => some(prng, 3, () => anything(prng, depth + 1) ?? null),
    () => Object.fromEntries(some(prng, 3, () => [text(prng), anything(prng, depth + 1)]))
  ]
  return prng.chance(0.15) ? undefined : prng.pick(depth < 2 ? draws : draws.slice(0, 3))()
}

const isText = (arg: unknown) => typeof arg === 'string'
const isNumber = (arg: unknown) => typeof arg === 'number'

const PARAMETERS: readonly Parameter[] = [
  { declared: ': number', accepts: isNumber, draw: number },
  { declared: ': string', accepts: isText, draw: text },
  {
    declared: ': number[]',
    accepts: (arg) => Array.isArray(arg) && arg.every(isNumber),
    draw: (prng) => some(prng, 3, () => number(prng))
  },
  {
    declared: ': Date',
    accepts: (arg) => arg instanceof Date && !Number.isNaN(arg.getTime()),
    convert: (arg) => (isNumber(arg) ? new Date(arg) : arg),
    draw: (prng) => new Date(prng.below(2 ** 31) * 999)
  },
  {
    declared: ': Map<string, number>',
    accepts: (arg) =>
      arg instanceof Map && [...arg].every(([key, item]) => isText(key) && isNumber(item)),
    convert: (arg) =>
      Array.isArray(arg) && arg.every((one) => Array.isArray(one) && one.length === 2)
        ? new Map(arg)
        : arg,
    draw: (prng) => new Map(some(prng, 3, () => [text(prng), number(prng)]))
  },
  { declared: ': unknown', draw: anything },
  { declared: '', draw: anything },
  { declared: ': string | undefined', accepts: isText, isOptional: true, draw: text },
  { declared: ' = 1', accepts: isNumber, isOptional: true, draw: number },
  {
    declared: ': string | null = "none"',
    accepts: (arg) => arg === null || isText(arg),
    isOptional: true,
    draw: (prng) => prng.pick([null, text(prng)])
  },
  { declared: ': unknown = []', isOptional: true, draw: anything }
]

export function drawArguments(prng: Prng, parameters: readonly Parameter[]): unknown[] {
  const args = parameters.map(({ draw, isOptional }) =>
    isOptional && prng.chance(0.3) ? undefined : prng.chance(0.05) ? anything(prng) : draw(prng)
  )
  if (prng.chance(0.05)) return prng.chance(0.5) ? [...args, anything(prng)] : args.slice(1)
  return prng.chance(0.5) ? args : args.slice(0, args.findLastIndex((arg) => arg !== undefined) + 1)
}

const INITIAL = {
  number: ['0', '100', '-1.5'],
  list: ['[]', '[3, 1, 2]', '[{ a: 1 }]'],
  record: ['{}', '{ b: 1, a: 2 }', '{ a: { b: [] }, 2: 0 }'],
  map: ['new Map()', 'new Map([["b", 1], [2, new Set([[]])]])'],
  set: ['new Set()', 'new Set([3, "a", { a: 1 }])'],
  date: ['new Date(0)', 'new Date("2026-01-31T12:00:00.123Z")'],
  any: ['null', '"first"', 'undefined', '{ a: [] }', 'Uint8Array.of(1)']
} as const

const KINDS = Object.keys(INITIAL) as Field['kind'][]

function drawField(prng: Prng, base: string, kind: Field['kind']): Field {
  return { base, kind, prefix: prng.pick(['', '', '#', '_']), initial: prng.pick(INITIAL[kind]) }
}

export function firstVersion(prng: Prng): Version {
  const fields = [...KINDS, ...some(prng, 2, () => prng.pick(KINDS))].map((kind, at) =>
    drawField(prng, `f${at}`, kind)
  )
  const methods = Array.from({ length: 8 }, () => some(prng, 3, () => prng.pick(PARAMETERS)))
  return written(prng, { isOrdered: prng.chance(0.8), fields, methods }, '')
}

/**
 * An edit of the fields, with new bodies for all methods.
 * @param base a name that no version has used
 */
export function nextVersion(prng: Prng, version: Version, base: string): Version {
  const { fields } = version
  const field = prng.pick(fields)
  const replaced = (...others: Field[]) => fields.flatMap((one) => (one === field ? others : one))
  const isLast = fields.filter(({ kind }) => kind === field.kind).length === 1
  const [name, counter] = [nameOf(field), nameOf(fields.find(({ kind }) => kind === 'number')!)]
  const edits: [readonly Field[], string][] = [
    [[drawField(prng, base, prng.pick(KINDS)), ...fields], ''],
    [isLast ? replaced(drawField(prng, base, field.kind)) : replaced(), ''],
    [replaced(drawField(prng, field.base, field.kind)), ''],
    [fields, `this.${counter} += 1`],
    [fields, prng.chance(0.3) ? `this.${counter} = 0; throw new Error('not yet')` : '']
  ]
  if (field.prefix !== '#' && field.kind !== 'any')
    edits.push([
      replaced({ ...field, base, prefix: '' }),
      `if ('${name}' in previous) { this.${base} = previous.${name}; delete this.${name} }`
    ])
  const [edited, upgrade] = prng.pick(edits)
  return written(prng, { ...version, fields: edited }, upgrade)
}

const HEAD = `let calls = 0
class Point { x = 1; y = [2] }
class Money { cents = 5; twice() { return 2 * this.cents } }
class Secret { #key = 1 }
class Base {
  static unit = 2
  scaled(value) { return value * Base.unit }
  *_pairs(record) { for (const key in record) yield [key, record[key]] }
}
const show = (value) => JSON.stringify(value, (_, part) => typeof part === 'bigint' ? part + 'n' : part) ?? 'undefined'
`

/**
 * Completes a version with random method bodies.
 * @param upgrade the body of `onUpgrade`, or '' for none
 */
function written(prng: Prng, shape: Omit<Version, 'head' | 'members'>, upgrade: string): Version {
  const { isOrdered, fields, methods } = shape
  const count = `this.${nameOf(fields.find(({ kind }) => kind === 'number')!)}`
  const members = [
    isOrdered ? '' : 'static ordered = false',
    ...fields.map(
      (field) => `${nameOf(field)}${field.kind === 'any' ? '?: any' : ''} = ${field.initial};`
    ),
    upgrade && `onUpgrade(previous) { ${upgrade} }`,
    `dump() { return { ${fields.map((field) => `${field.base}: this.${nameOf(field)}`).join(', ')}, own: Object.keys(this).sort() } }`,
    `get #total() { return ${count} }`,
    `set #total(value) { if (value > 50) throw new RangeError('too far'); ${count} = value }`,
    `scaled(value) { return super.scaled(value) + this.#total }`,
    `async #check(isFine) { if (!isFine) throw new Refusal('UNCHECKED', 'the check has failed') }`,
    ...methods.map((parameters, at) => new Method(prng, shape, parameters).text(`m${at}`))
  ]
  return { ...shape, head: HEAD, members: members.filter(Boolean).join('\n') }
}

/**
 * Generates one method from the templates below. In a template, `$NUMBER`, `$STEP` and the like are
 * replaced by a random piece of code of that kind (`#choices`).
 */
class Method {
  readonly #prng: Prng
  readonly #shape: Pick<Version, 'isOrdered' | 'fields'>
  readonly #parameters: readonly Parameter[]
  readonly #isAsync: boolean

  constructor(
    prng: Prng,
    shape: Pick<Version, 'isOrdered' | 'fields'>,
    parameters: readonly Parameter[]
  ) {
    this.#prng = prng
    this.#shape = shape
    this.#parameters = parameters
    this.#isAsync = prng.chance(0.3)
  }

  text(name: string): string {
    const parameters = this.#parameters.map(({ declared }, at) => `p${at}${declared}`).join(', ')
    const statements = [
      '$STEP',
      ...some(this.#prng, 4, () => '$STEP'),
      this.#prng.pick(['', 'return $ANY'])
    ]
    const body = statements.map((statement) => `  ${this.#expand(statement, 0)};\n`).join('')
    return `${this.#isAsync ? 'async ' : ''}${name}(${parameters}) {\n  const draft = { a: 0, list: [] };\n${body}}`
  }

  #expand(template: string, depth: number): string {
    return template.replace(/\$([A-Z]+)/g, (_, word: string) => {
      const choices = this.#choices(word)
      const flat = choices.filter((choice) => !/\$(ANY|NUMBER|TEXT|STEP|TEST)/.test(choice))
      return this.#expand(this.#prng.pick(depth > 2 && flat.length > 0 ? flat : choices), depth + 1)
    })
  }

  #choices(word: string): readonly string[] {
    const given = (declared?: string) =>
      this.#parameters.flatMap((one, at) =>
        (declared ?? one.declared) === one.declared ? `p${at}` : []
      )
    const fields = (kind: Field['kind']) =>
      this.#shape.fields
        .filter((field) => field.kind === kind)
        .map((field) => `this.${nameOf(field)}`)
    switch (word) {
      case 'COUNT':
        return fields('number')
      case 'LIST':
        return fields('list')
      case 'RECORD':
        return fields('record')
      case 'MAP':
        return [...fields('map'), ...given(': Map<string, number>')]
      case 'SET':
        return fields('set')
      case 'DATE':
        return [...fields('date'), ...given(': Date')]
      case 'SLOT':
        return fields('any')
      case 'KEY':
        return ['"a"', '"b"', '"c"', '"2"', '"10"', ...given(': string')]
      case 'NUMBER':
        return [...NUMERIC, ...given(': number'), ...given(' = 1')]
      case 'TEXT':
        return TEXTUAL
      case 'TEST':
        return [
          ...TESTS,
          ...given().flatMap((name) => [`${name} === undefined`, `${name} === null`])
        ]
      case 'ANY':
        return this.#prng.chance(0.04) ? ODD : [...ANY, ...given(), ...given(), ...given()]
      default:
        return [
          ...STEPS,
          ...(this.#shape.isOrdered ? EFFECTS : []),
          ...(this.#isAsync ? AWAITS : [])
        ]
    }
  }
}

const NUMERIC = [
  ...[
    '1',
    '3',
    '0.1',
    '$COUNT',
    '$LIST.length',
    '++calls',
    'draft.a',
    'Object.keys($RECORD).length'
  ],
  ...[
    '($NUMBER + $NUMBER)',
    '($NUMBER * -1)',
    '($NUMBER % 3)',
    '($NUMBER | 0)',
    'Math.round($NUMBER / 2)'
  ],
  ...['$TEXT.length', 'this.#total', 'this.scaled($NUMBER)', '$LIST.indexOf($ANY)'],
  ...['$MAP.size', '$SET.size', '$DATE.getUTCMilliseconds()']
]

const TEXTUAL = [
  ...['"x"', '"Straße"', '$KEY', 'Object.keys($RECORD).join()', 'show($ANY)', '(typeof ($ANY))'],
  ...[
    'String($NUMBER)',
    '($NUMBER).toFixed(2)',
    '$TEXT.toUpperCase()',
    '$TEXT.slice(0, 1)',
    '$TEXT.padStart(4, "0")'
  ],
  ...[
    '$TEXT.replaceAll(/[a-c]/g, "<$&>")',
    'encodeURIComponent($KEY)',
    'new Date($NUMBER % 1e6).toISOString()'
  ]
]

const TESTS = [
  ...[
    '$COUNT > 2',
    '$LIST.length > 2',
    '$KEY in $RECORD',
    '$SLOT === undefined',
    '$SLOT === $LIST[0]'
  ],
  ...[
    '$NUMBER < $NUMBER',
    '$SLOT instanceof Point',
    'Object.is($COUNT, -0)',
    'Array.isArray($ANY)'
  ],
  ...['$MAP.has($KEY)', '$SET.has($ANY)', '$SLOT instanceof Map', '$DATE < $DATE']
]

const ANY = [
  ...[
    '$MAP',
    '$SET',
    '$DATE',
    '$MAP.get($KEY)',
    '[...$MAP.keys()]',
    'new Map([[$ANY, $ANY]])',
    'new Date($NUMBER)'
  ],
  ...[
    '$NUMBER',
    '$TEXT',
    '($TEST)',
    'null',
    '2n ** 64n',
    'draft',
    '$LIST',
    '$SLOT',
    '$RECORD[$KEY]',
    '$LIST.at(-1)'
  ],
  ...[
    '[$NUMBER, $TEXT]',
    '({ b: $ANY, a: $ANY })',
    '({ ...$RECORD })',
    'Object.entries($RECORD)',
    'new Point()',
    '[...this._pairs($RECORD)]'
  ],
  ...[
    '$LIST.map(show).sort()',
    'structuredClone($LIST)',
    'new TextEncoder().encode($TEXT)',
    '[...new Set($LIST)]'
  ]
]

const ODD = [
  ...[
    'new WeakMap()',
    '((map) => map.set(1, [map]))(new Map())',
    'new Date(NaN)',
    'new Error("kept")',
    'new URL("http://a/")',
    '$LIST.keys()',
    '(() => 1)'
  ],
  ...[
    'new Money()',
    'new Secret()',
    '0 / 0',
    '1 / 0',
    '[, 1]',
    'Object.create(null)',
    'Promise.resolve(1)',
    '/a/'
  ]
]

const STEPS = [
  ...[
    '$MAP.set($KEY, ($ANY) ?? null)',
    '$MAP.set(($ANY) ?? 0, $ANY)',
    '$MAP.delete($KEY)',
    '$SET.add(($ANY) ?? null)'
  ],
  ...[
    '$SET.delete($SET.values().next().value)',
    '$SET = new Set([...$SET].reverse())',
    '$DATE.setTime($NUMBER)'
  ],
  ...[
    '$COUNT += $NUMBER',
    '$COUNT = $NUMBER',
    '$SLOT = $ANY',
    '$SLOT = $LIST.shift()',
    '$SLOT ??= $ANY'
  ],
  ...[
    '$LIST.push(($ANY) ?? null)',
    '$LIST.push($ANY)',
    '$LIST.reverse()',
    '$LIST = $LIST.slice(-2)',
    '$LIST.length = 0'
  ],
  ...[
    '$RECORD[$KEY] = $ANY',
    'delete $RECORD[$KEY]',
    '$RECORD = Object.fromEntries(Object.entries($RECORD).reverse())'
  ],
  '{ const record = $RECORD, key = $KEY, value = record[key]; delete record[key]; record[key] = value ?? 0 }',
  ...[
    'draft.a++',
    'this.#total += $NUMBER',
    'try { $STEP } finally { $COUNT++ }',
    'draft.list.push($NUMBER)',
    'if ($SLOT?.a !== undefined) $SLOT.a = $NUMBER'
  ],
  ...[
    'if ($TEST) { $STEP } else { $STEP }',
    'for (const _ of [1, 2]) { $STEP }',
    'try { $STEP } catch { $COUNT-- }'
  ],
  ...[
    'if ($TEST) throw new Refusal("REFUSED", "at " + $NUMBER)',
    'if ($TEST) throw new RangeError("too far")'
  ],
  ...['if ($TEST) $SLOT.missing.part = 1', 'console.log("seen", $NUMBER + "", $KEY)'],
  ...['this.#check($TEST)', 'this.#check($TEST).catch(() => { $COUNT++ })'],
  '[1, 2].forEach(async () => { await null; $COUNT++; await this.#check($TEST) })'
]

const AWAITS = [
  'await this.#check($TEST)',
  'await Promise.allSettled([this.#check($TEST)])',
  'await null'
]

const EFFECTS = [
  ...['comet.send("sink/one").take($ANY, $ANY)', 'comet.send("sink/one").take(draft); draft.a++'],
  ...['comet.webhook("out", { body: { draft, it: $ANY } }); draft.list.push(1)'],
  ...[
    'comet.rows.put("r" + $KEY, ($ANY) ?? null)',
    '$SLOT = comet.rows.get("r" + $KEY)',
    'comet.rows.delete("r" + $KEY)'
  ]
]
