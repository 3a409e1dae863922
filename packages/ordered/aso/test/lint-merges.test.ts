// Tests the warnings about an onMerge, in single objects and in classes. The warnings about impure
// calls are checked against what the sandbox does with the same merge.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { warningsOf } from '../src/lint.ts'
import { bundled, run, warningsOf as warningsInBundle } from './support.ts'

/** The warnings about merges that the code gets, one on each line. */
const linted = (code: string) =>
  warningsOf(code, [])
    .flatMap(({ message, isAboutMerges }) => (isAboutMerges ? message : []))
    .join('\n')

/** Merges two siblings in the sandbox. Returns `merged`, or the error as JSON. */
async function outcomeOfMerge(code: string, state = {}): Promise<string> {
  const siblings = ['a', 'b'].map((version) => ({ state, version, writtenAt: 1 }))
  const outcome = await run(code, { type: 'merge', siblings }, state)
  return outcome.ok ? 'merged' : JSON.stringify(outcome.error)
}

/** A single object with this body of `onMerge`, these other members, and `top` before it. */
const merging = (body: string, members = '', top = '') =>
  `${top}\nexport default { async onMerge(siblings) { ${body} }, ${members} }`

test('each function that throws in a merge is warned of', async (t) => {
  const calls = [
    ...[
      'Date.now()',
      'new Date()',
      'Date()',
      'performance.now()',
      'Math.random()',
      'crypto.randomUUID()'
    ],
    ...['getSystemTime', 'systemTime', 'getNodeID', 'getNodeIP', 'coordinates', 'lookup'].map(
      (name) => `comet.${name}()`
    ),
    ...[
      'get',
      'put',
      'delete',
      'send',
      'webhook',
      'reply',
      'replyAll',
      'isWaiting',
      'answer',
      'rows.get'
    ].map((name) => `comet.${name}('a', {})`),
    'crypto.getRandomValues(new Uint8Array(1))',
    `crypto.subtle.generateKey({ name: 'AES-GCM', length: 128 }, true, ['encrypt'])`,
    'new Intl.NumberFormat().format(1)',
    `comet.setTimer('a', { after: '1m' })`,
    `comet.setTimer('a', { every: '1m' })`
  ]
  const cases = calls.map((call, at) => `case ${at}: await ${call}; break`).join('\n')
  const code = await bundled(t, { 'a.aso.js': merging(`switch (this.at) { ${cases} }`) })
  for (const [at, call] of calls.entries()) {
    const name = /[\w.]+(?=\()/.exec(call)?.[0]
    assert.match(linted(merging(call)), new RegExp(`^onMerge calls (?:new )?${name}\\(\\)`, 'm'))
    assert.match(
      await outcomeOfMerge(code, { at }),
      name === 'comet.setTimer' ? /setTimer|timer/ : /not available/
    )
  }
})

const NOW = 'now() { return Date.now() }'

test('the clock is found through methods, functions, aliases, mixins and factories', async () => {
  for (const code of [
    merging('this.now()', NOW),
    merging('const self = this; self.prune()', `prune() { this.now?.() }, ${NOW}`),
    merging('siblings.map(this.now, this)', NOW),
    merging('siblings.map(this.now.bind(this))', NOW),
    merging('siblings.filter(() => Date.now())'),
    merging('Array.from(siblings, Math.random)'),
    merging('a()', '', 'const a = () => b(); function b(n = 1) { return n ? b(0) : Date.now() }'),
    merging('a.call(this)', NOW, 'function a() { this.now() }'),
    merging('a.apply(this, [])', NOW, 'function a() { this.now() }'),
    merging('this.touch(1); this.touch()', 'touch(at = Date.now()) {}'),
    merging('clock()', '', 'const { now: clock } = Date'),
    merging(`globalThis['Date'].now()`),
    merging('time.late()', '', `const time = Object.freeze({ late() { this.now() }, ${NOW} })`),
    merging('new Lease()', '', 'class Lease { at = Date.now() }'),
    merging(
      'new Lease()',
      '',
      'class Base { constructor() { Date.now() } } class Lease extends Base {}'
    ),
    merging(
      'new Lease().isOver',
      '',
      'class Lease { get isOver() { return Date.now() } set isOver(it) {} }'
    ),
    merging('Lease.now()', '', `class Lease { static ${NOW} now() {} }`),
    `const merging = { onMerge() { this.now() }, now() {} }; export default { ...merging, ${NOW} }`,
    `export default Object.assign({ onMerge() {} }, { onMerge() { Date.now() } })`,
    `function make() { return { onMerge: () => { Date.now() } } } export default make()`,
    `const define = (object) => object; export default define({ onMerge() { Date.now() } })`,
    `function onMerge() { it.now() } const it = { onMerge, ${NOW} }; export { it as default }`
  ]) {
    assert.match(
      linted(code),
      /^onMerge calls (?:Date\.now|Math\.random)\(\).*be pure[^\n]*$/,
      code
    )
    assert.match(await outcomeOfMerge(code), /not available/)
  }
  const [warning] = warningsOf(merging('this.prune()', `prune() { this.now() },\n${NOW}`), [])
  assert.match(warning?.message ?? '', /^onMerge calls Date\.now\(\) through prune\(\), /)
  assert.equal(warning?.line, 3)
})

test('a pure merge gets no warning', async () => {
  for (const code of [
    merging(
      'new Date(siblings[0].writtenAt).getTime(); Date.parse("2020"); Date.UTC(1); Math.max(1)'
    ),
    merging('new Date(...[1]); [1].map(String); Object.keys(Date)'),
    merging('', `onGet() { return this.now() }, ${NOW}`),
    merging(
      'this.touch(1); this.touch(...[1]); this.touch.call(this, 1)',
      'touch(at = Date.now()) {}'
    ),
    merging('const Date = { now: () => 1 }; Date.now()'),
    merging('const now = () => 1; now()', '', 'const now = () => Date.now()'),
    merging('const later = () => Date.now()'),
    merging('time.zero()', '', `const time = { zero: () => 0, ${NOW} }`),
    merging(
      'new Lease().zero()',
      '',
      `class Lease { zero() {} ${NOW} static at = () => Date.now() }`
    ),
    merging('comet.log(comet.hash(comet.getASOKey())); "a".localeCompare("b"); new Map().get(1)'),
    `export default { ...{ onMerge() { Date.now() } }, onMerge() {} }`
  ]) {
    assert.equal(linted(code), '', code)
    assert.equal(await outcomeOfMerge(code), 'merged', code)
  }
  for (const options of [
    '{ at: 1 }',
    `{ at: 1, every: '1h' }`,
    `{ ...this.when, every: '1h' }`,
    'this.when'
  ])
    assert.equal(linted(merging(`comet.setTimer('a', ${options})`)), '', options)
})

const SCHEDULE = `schedule() { if (this.due) comet.setTimer('a', { at: this.due }); else comet.clearTimer('a') }`
const NOT_SET =
  /^the object clears a timer, but its onMerge sets none.*comet\.setTimer\(name, \{ at \}\)$/

test('an object that clears a timer is warned of, unless its onMerge sets one', () => {
  assert.match(linted(merging('', `onUpdate() { this.schedule() }, ${SCHEDULE}`)), NOT_SET)
  assert.match(
    linted(
      merging('', 'onTimer: stop', `const { clearTimer } = comet, stop = () => clearTimer('a')`)
    ),
    NOT_SET
  )
  assert.equal(linted(merging('this.schedule()', SCHEDULE)), '')
  assert.equal(
    linted(
      merging(
        '',
        `onPut() { comet.clearTimer('tick') }, onUpdate() { comet.setTimer('a', { every: '1h' }) }`
      )
    ),
    ''
  )
  assert.equal(linted(`export default { ${SCHEDULE} }`), '')
})

test('the bundle of an always-writable class has these warnings', async (t) => {
  const warningsFor = async (members: string) =>
    warningsInBundle(
      await bundled(t, {
        'a.aso.js': `import { Base } from './base.js'; import { comet } from 'halley-dht/object'; import { at } from 'dates'
          export default class Cart extends Base { due = 0; name() { return comet.id } ${members} }`,
        'base.js':
          'const now = () => Date.now(); export class Base { /** @public */ prune() { this.late() } /** @public */ late() { now() } }',
        'node_modules/dates/index.js': 'export const at = (ms) => (ms ? new Date(ms) : new Date())'
      })
    )
  assert.match(
    await warningsFor('onMerge() { this.#a() } #a() { this.prune() }'),
    /^onMerge calls Date\.now\(\)/
  )
  assert.match(
    await warningsFor('onMerge() { super.late() } late() {}'),
    /^onMerge calls Date\.now\(\)/
  )
  assert.match(await warningsFor(`onMerge() {} ${SCHEDULE}`), NOT_SET)
  assert.equal(
    await warningsFor(
      `onMerge() { super.prune(); this.schedule(); at(1) } late() {} /** @private */ ${SCHEDULE}`
    ),
    ''
  )
  assert.equal(await warningsFor('static ordered = true; onMerge() { this.late() }'), '')
  assert.equal(await warningsFor(`static ordered = false; ${SCHEDULE}`), '')
})

test('crdt fields count as a merge: they end the warning about siblings, and need their timer set', async (t) => {
  const body = 'onGet() { this.count++ }, onUpdate() { comet.clearTimer("next") }'
  const messagesOf = (field: string, handlers: string[]) =>
    warningsOf(`export default { count: ${field}, ${body} }`, handlers, { withSiblings: true })
      .map(({ message }) => message)
      .join('\n')
  assert.match(messagesOf('0', []), /declare the field as crdt\.counter\(\)/)
  const declared = messagesOf('crdt.counter()', ['onMerge', 'on(crdt)'])
  assert.doesNotMatch(declared, /CONFLICT|on\(crdt\)/)
  assert.match(declared, /clears a timer/)
  const source = `import { comet, crdt } from 'halley-dht/object'
    export default class Queue { jobs = crdt.set(); stop() { comet.clearTimer('next') } }`
  assert.match(warningsInBundle(await bundled(t, { 'main.ts': source })), /clears a timer/)
})
