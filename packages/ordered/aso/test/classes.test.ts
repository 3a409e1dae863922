// Tests the compiler of classes: fields, public methods, upgrades, the checks of arguments, and the
// warnings about what cannot be stored.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { classNameOf } from '@halley/model'
import type { Value } from '@halley/sandbox'
import { Refusal } from '../src/index.ts'
import { bundled, failed, instanceOf, run, succeeded, warningsOf } from './support.ts'

/** A class with each kind of member. Only `book` and the inherited `audits` are public methods. */
const SEATS = {
  'my séats.ts': `import { comet } from 'halley-dht/object'
    import { Base } from './lib/index.ts'
    export default class Seats extends Base {
      taken: Record<number, string> = {}
      #count = 0
      note?: string
      book(seat: number, note = 'none') {
        if (this.#has(seat)) throw Object.assign(new Error('seat is taken'), { code: 'TAKEN' })
        this.taken[seat] = comet.caller.id
        this.audit()
        return [++this.#count, this?.#count, #count in this, this.size, note, this instanceof Seats]
      }
      #has(seat: number) { return seat in this.taken }
      private secret() {}
      /** @private */
      marked() {}
      _hidden() {}
      get size() { return Object.keys(this.taken).length }
      static make() {}
      toString() { return '' }
      onTimer() {}
    }`,
  'lib/index.ts': "export * from './base.ts'",
  'lib/base.ts': `export class Base {
      #audits = 0
      protected audit() { this.#audits++ }
      async audits() { return this.#audits }
    }`
}

it('a class keeps its fields, private ones too, and describes itself', async (t) => {
  const code = await bundled(t, SEATS)
  assert.equal(classNameOf(code), 'Seats')
  const seats = await instanceOf(code)
  assert.deepEqual(await seats.call('book', 12), [1, 1, true, 1, 'none', true])
  assert.deepEqual(await seats.call('book', 13, null), [2, 2, true, 2, 'none', true])
  assert.equal(await seats.call('audits'), 2)
  assert.deepEqual(seats.state, { '#audits': 2, taken: { 12: 'alice', 13: 'alice' }, '#count': 2 })
  // A call without a method's name returns the description of the class.
  assert.deepEqual(await seats.call(), {
    name: 'Seats',
    ordered: true,
    methods: [
      { name: 'book', parameters: ['seat: number', "note = 'none'"] },
      { name: 'audits', parameters: [] }
    ]
  })
  const { thrown, thrownMessage, file, line } = failed(await seats.attempt('book', 12))
  assert.deepEqual(
    [thrown, thrownMessage, file, line],
    ['TAKEN', 'seat is taken', 'my séats.ts', 8]
  )
})

it('only public methods can be called, and the state is neither shown nor replaced', async (t) => {
  const code = await bundled(t, SEATS)
  const seats = await instanceOf(code)
  const names =
    'secret marked audit #has _hidden size make toString valueOf constructor __proto__ onTimer onGet taken'
  for (const name of [...names.split(' '), ['book'], null])
    assert.equal(failed(await seats.attempt(name)).thrown, 'METHOD_UNKNOWN', String(name))
  assert.equal(failed(await run(code, {}, seats.state)).thrown, 'METHOD_UNKNOWN')
  const { decision, handlers } = succeeded(
    await run(code, { type: 'update', incoming: {} }, seats.state)
  )
  assert.deepEqual(
    [decision, handlers],
    ['refuse', ['onPut', 'onUpdate', 'onUpgrade', 'onGet', 'onTimer']]
  )
})

it("the methods of a package's base class are not public, and other classes keep their private fields", async (t) => {
  const code = await bundled(t, {
    'a.js': `import Base from 'base'
      class Card { #pin = 1; owner = 'bob' }
      const Wallet = class extends Base { card() { return [new Card(), this.next()] } }
      export { Wallet as default }`,
    'node_modules/base/index.js': 'export default class { #n = 0; next() { return ++this.#n } }'
  })
  assert.equal(classNameOf(code), 'Wallet')
  const wallet = await instanceOf(code)
  assert.deepEqual(await wallet.call('card'), [{ owner: 'bob' }, 1])
  assert.equal(failed(await wallet.attempt('next')).thrown, 'METHOD_UNKNOWN')
})

it('a method that takes messages in a base class stays so', async (t) => {
  const base =
    "export class Account { static senders = { deposit: ['bank'] }; n = 0; deposit(n) { this.n += n } }"
  for (const [file, members] of [
    ['account.js', "static senders = { tax: ['state'] }; tax() {}"],
    ['account.js', 'static senders = {}; deposit(n) { super.deposit(n) }'],
    ['dist/account.js', 'static senders = undefined']
  ] as const) {
    const main = `import { Account } from './${file}'\nexport default class extends Account { ${members} }`
    const code = await bundled(t, { 'a.js': main, [file]: base })
    assert.equal(
      failed(await (await instanceOf(code)).attempt('deposit', 1)).thrown,
      'METHOD_UNKNOWN'
    )
    const payload = (from: string) => ({
      from: `${from}/a`,
      class: from,
      method: 'deposit',
      args: [5]
    })
    const send = (from: string) => run(code, { type: 'message', incoming: payload(from) }, { n: 0 })
    assert.deepEqual(succeeded(await send('bank')).state, { n: 5 })
    assert.equal(failed(await send('state')).thrown, 'SENDER_REFUSED')
  }
})

it('a method that returns this does not reveal private fields', async (t) => {
  const text =
    'export default class { #pin = 1; n = 2; now() { return this } async later() { return this } }'
  const instance = await instanceOf(await bundled(t, { 'a.js': text }))
  assert.deepEqual([await instance.call('now'), await instance.call('later')], [{ n: 2 }, { n: 2 }])
})

it('a Refusal keeps its code and message, and a code that would be lost is refused', async (t) => {
  const text = `import { Refusal } from 'halley-dht/object'
    export default class { refuse(code) { throw new Refusal(code, 'it is taken') } }`
  const instance = await instanceOf(await bundled(t, { 'a.js': text }))
  const { thrown, thrownMessage, file, line } = failed(await instance.attempt('refuse', 'TAKEN'))
  assert.deepEqual([thrown, thrownMessage, file, line], ['TAKEN', 'it is taken', 'a.js', 2])
  assert.match(failed(await instance.attempt('refuse', 'taken')).message, /a code in capitals/)
  assert.equal(new Refusal('TAKEN', 'it is taken').code, 'TAKEN')
  assert.throws(() => new Refusal('taken'), /a code in capitals/)
})

it('an upgrade adds new fields, keeps the old values, and runs the handler of the class', async (t) => {
  const code = await bundled(t, {
    'a.js': `export default class { a = 1; b = 2
      onUpgrade(previous) { this.sum = this.a + this.b + previous.a }
      onPut(caller) { if (caller.id !== 'alice') return null } }`
  })
  assert.deepEqual(succeeded(await run(code, { type: 'upgrade', incoming: { a: 5 } })).state, {
    a: 5,
    b: 2,
    sum: 12
  })
  assert.equal(
    succeeded(await run(code, { type: 'put', caller: { id: 'bob' } })).decision,
    'refuse'
  )
})

it('a class is ordered unless it merges or says otherwise, and gets no onMerge that it has not written', async (t) => {
  const siblings = [2, 3, 1].map((n) => ({ state: { n }, version: `v${n}`, writtenAt: n }))
  const mergeOf = async (member: string) => {
    const code = await bundled(t, { 'a.js': `export default class A { ${member} }` })
    assert.deepEqual(await (await instanceOf(code)).call(), {
      name: 'A',
      ordered: false,
      methods: []
    })
    return succeeded(await run(code, { type: 'merge', siblings }))
  }
  assert.deepEqual((await mergeOf('onMerge(all) { return all[0].state }')).state, { n: 2 })
  assert.ok(!(await mergeOf('static ordered = false')).handlers.includes('onMerge'))
})

it('a field of a class of a package gets a warning', async (t) => {
  const files = {
    'node_modules/money/package.json': '{ "type": "module", "main": "index.js" }',
    'node_modules/money/index.js':
      'export class Money { add() {} }\nexport const Decimal = (() => function () {})()'
  }
  for (const member of [
    'sum?: money.Money',
    'sum?: money.Decimal; add() { this.sum ??= new money.Decimal() }'
  ])
    assert.match(
      warningsOf(
        await bundled(t, {
          'a.ts': `import * as money from 'money'\nexport default class A { ${member} }`,
          ...files
        })
      ),
      /the field sum is declared to hold an instance of money\./
    )
})

it('a field whose type admits values gets none', async (t) => {
  const source = `class Point { x = 1; static of() {} }
    interface URL { href: string; onOpen?: () => void; close?(): void }
    type Tree = Map<Date, Set<Tree>> | (string & { brand: symbol })
    export default class A<Error> {
      at = new Date(); point?: Point; url?: URL; tree?: Tree; either?: string | RegExp; error?: Error; names?: keyof RegExp
      static pattern: RegExp = /a/
    }`
  assert.equal(warningsOf(await bundled(t, { 'a.ts': source })), '')
})

it('a field whose type cannot be stored gets a warning', async (t) => {
  for (const [rest, message] of [
    [
      '{\n sum?: Money }\nclass Money { add() {} }',
      /^a\.ts:2:2: the field sum is declared to hold an instance of Money/
    ],
    [
      '{ all = new Map<string, Row[]>() }\ninterface Row { next?: Row; link: URL | null }',
      /hold an instance of URL/
    ],
    [
      '{ all: Record<string, Euro> = {} }\nclass Euro extends Money {}\nclass Money { #cents = 0 }',
      /an instance of Money/
    ],
    [
      '{ #done: Done | undefined }\ntype Done = () => void',
      /the field #done is declared to hold a function/
    ]
  ] as const)
    assert.match(
      warningsOf(await bundled(t, { 'a.ts': `export default class A ${rest}` })),
      message
    )
})

it('what cannot be stored is refused', async (t) => {
  const refusals = [
    ['{\n book = () => 1 }', /^a\.ts:2:2: the field book holds a function/],
    ['{ #seen = new WeakSet() }', /the field #seen holds an instance of WeakSet/],
    [
      '{ pattern = /^a$/ }',
      /the field pattern holds a RegExp, which cannot be stored; keep it in a constant/
    ],
    ['{ lowest = Infinity }', /the field lowest holds Infinity, .* use null/],
    ['{ range = { ends: [0, -Infinity as number] } }', /the field range holds -Infinity/],
    ['{ #at = new Date(NaN) }', /the field #at holds an invalid Date/],
    [
      '{ all = new Map([[1, ID]]) }\nconst ID = new RegExp("a")',
      /field all holds an instance of RegExp/
    ],
    [
      '{ constructor() { this.n = 0; this.mean = Number.NaN } }',
      /the field mean holds Number\.NaN/
    ],
    ['{ accessor n = 1 }', /remove `accessor`/],
    ['{ [Symbol.iterator] = 1 }', /computed name/],
    ['extends B { #n = 1 }\nclass B { #n = 2 }', /also declares #n/],
    ['extends mix(Object) {}', /cannot find the class mix\(Object\)/],
    ['{ a( }', /^a\.ts:1:\d+: Unexpected token/]
  ] as const
  for (const [rest, message] of refusals)
    await assert.rejects(bundled(t, { 'a.ts': `export default class A ${rest}` }), {
      code: 'CODE_INVALID',
      message
    })
  for (const value of ['new (class {})()', '() => 1', '[new WeakMap()]', '/a/']) {
    const source = `export default class { constructor() { this.x = [${value}][0] } }`
    const { message } = failed(await run(await bundled(t, { 'a.js': source }), { type: 'put' }))
    assert.match(
      message,
      value === '/a/' ? /field x holds an instance of RegExp/ : /field x|state\.x/
    )
  }
})

it('an initial value may be one that cannot be stored, if it is replaced in time', async (t) => {
  for (const rest of [
    '{ n = Infinity; constructor() { if (Date.now() >= 0) this.n = 1 } }',
    '{ n = Infinity; onPut() { this.reset() } reset() { this.n = 1 } }',
    '{ n = Infinity; onPut() { return { n: 1 } } }',
    'extends B { n = 1 }\nclass B { n = NaN }',
    '{ static pattern = /a/; n = { a: NaN, ...{ a: 1 } } }'
  ])
    await bundled(t, { 'a.ts': `export default class A ${rest}` })
})

it('a namespace that is declared with the keyword `module` is refused, with what to write', async (t) => {
  const prices = 'module Prices { export const seat = 12 }\n'
  const own = `${prices}export default class A { price() { return Prices.seat } }`
  await assert.rejects(bundled(t, { 'a.ts': own }), { message: /a\.ts.*Use `namespace/ })
  const instance = await instanceOf(
    await bundled(t, { 'a.ts': own.replace('module', 'namespace') })
  )
  assert.equal(await instance.call('price'), 12)

  // Otherwise the argument would go unchecked.
  const files = {
    'a.ts':
      "import type { Seat } from './types.ts'\nexport default class A { book(seat: Seat) {} }",
    'types.ts': `${prices}export type Seat = number`
  }
  await assert.rejects(bundled(t, files), { message: /types\.ts.*Use `namespace/ })
})

/** The types that PARAMETERS use. Two of the imported modules do not exist, and one is invalid. */
const TYPES = `import type { Far } from './far.ts'
  type Colour = 'red' | 'green'
  type Id = string & { brand: 'id' }
  interface Named { name: string }
  interface Tree extends Named { children?: Tree[] }
  type T = number
  import type { Packaged } from 'package'
  import type { Broken } from './broken.ts'
  import { type Card as Note, Size } from './model/index.js'
  import type * as model from './model'
  import type Point from './model/point.ts'
  enum Level { Low, Mid = 5, High, Off = -1 }
  enum Flags { None = 0, Read = 1, Write = 2 }
  enum Computed { A = 1 << 2 }
  interface Patch extends Named { next?: Partial<Patch> }`

const IMPORTED = {
  'broken.ts': 'export type Broken = {',
  'model/index.ts':
    "export * from './card.ts'\nexport * from './index.ts'\nexport { Unit as Size } from './card.ts'",
  'model/card.ts': `import type Point from './point.ts'
    type T = string
    export enum Unit { Small = 's', Large = 'l' }
    export interface Card { title: T; at?: Point }
    export type Maybe = Card | undefined`,
  'model/point.ts': 'export default interface Point { x: number }'
}

/** A method's parameters, the lists of arguments that it accepts, and those that it refuses. */
const PARAMETERS: readonly (readonly [declared: string, right: Value[][], wrong: Value[][]])[] = [
  ['a: number, b?: string', [[1], [1, 'x'], [1, null]], [[], ['1'], [null], [1, 2], [1, 'x', 3]]],
  ['a: Colour | -1 | true', [['red'], [-1], [true]], [['blue'], [1], [false]]],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the source of a type
  ['a: `id-${number}`', [['id-1']], [[1]]],
  ['a: readonly (string | null)[]', [[[]], [['x', null]]], [['x'], [[1]]]],
  [
    '{ x }: { x: number; y?: boolean }',
    [[{ x: 1 }], [{ x: 1, y: true }]],
    [[{}], [null], [[]], [{ x: 1, y: 1 }]]
  ],
  [
    'a: Tree',
    [[{ name: 'a', children: [{ name: 'b' }] }]],
    [[{}], [{ name: 'a', children: [{}] }]]
  ],
  ['a: Record<string, number[]>', [[{ x: [1] }]], [[{ x: ['1'] }], [[]]]],
  ['a: [string, number?]', [[['x']], [['x', 1]]], [[[]], [['x', 1, 2]]]],
  [
    'a: Id, b: Named & { n: 1 }',
    [['x', { name: '', n: 1 }]],
    [
      [1, { name: '', n: 1 }],
      ['x', { n: 1 }]
    ]
  ],
  ['a: Uint8Array, ...b: T[]', [[new Uint8Array(1), 1, 2]], [[[0]], [new Uint8Array(1), 1, '2']]],
  ['a: string | undefined, b = 1', [[null], [], ['x', 2]], [['x', 'y']]],
  ['a: Far, b: unknown', [[1, null]], [[1]]],
  ['a: Packaged, b: model.Missing', [[1, 1]], []],
  ['a: Note', [[{ title: 'x', at: { x: 1 } }]], [[{ title: 1 }], [{ title: 'x', at: {} }]]],
  [
    'a: model.Maybe, b: Point',
    [[null, { x: 1 }]],
    [
      [{}, { x: 1 }],
      [null, 1]
    ]
  ],
  ['a: Size', [['s'], ['l']], [['Small'], [0]]],
  ['a: Level', [[0], [5], [6], [-1]], [[1], ['Low']]],
  [
    'a: Flags, b: Computed',
    [[3, 4]],
    [
      ['Read', 4],
      [1, null]
    ]
  ],
  ['a: Partial<Patch>', [[{}], [{ next: { name: 'x' } }]], [[1], [{ next: { name: 1 } }]]],
  ["a: Pick<Note, 'title'>", [[{ title: 'x' }]], [[{}]]],
  ["a: Omit<Note, 'title'>", [[{}]], [[{ at: 1 }]]],
  ['a: Partial<string>, b: Omit<Note, keyof Far>', [['x', {}]], []]
]

it('arguments are checked against the declared parameters', async (t) => {
  const methods = PARAMETERS.map(([declared], index) => `m${index}(${declared}) {}`).join('\n')
  const others =
    'same<T>(a: T) { return a }\nnulls(a?: string, b?: string | null) { return [typeof a, b] }'
  const instance = await instanceOf(
    await bundled(t, {
      'a.ts': `${TYPES}\nexport default class { ${methods}\n${others} }`,
      ...IMPORTED
    })
  )
  for (const [index, [declared, right, wrong]] of PARAMETERS.entries()) {
    for (const args of right) await instance.call(`m${index}`, ...args)
    for (const args of wrong) {
      const outcome = await instance.attempt(`m${index}`, ...args)
      assert.equal(
        !outcome.ok && outcome.error.thrown,
        'ARGUMENTS_INVALID',
        `${declared}: ${JSON.stringify(args)}`
      )
    }
  }
  assert.equal(await instance.call('same', 'x'), 'x')
  assert.deepEqual(await instance.call('nulls', null, null), ['undefined', null])
  const { thrownMessage } = failed(await instance.attempt('m0', '1'))
  assert.equal(
    thrownMessage,
    'm0(a: number, b?: string) was called with a wrong value for a: number'
  )
})
