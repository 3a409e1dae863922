// Programs that worked in a release, and that a later rule or a later reserved name could break.
// run.ts records their results with a release, and programs.test.ts compares today's.

export interface Program {
  /** The main file of each version, without its import of Halley. */
  readonly versions: readonly string[]
  /**
   * Made after each deploy: a method and its arguments, or the payload of a get for an object
   * without a class.
   */
  readonly calls: readonly (readonly [string, ...unknown[]])[]
  readonly files?: Readonly<Record<string, string>>
}

const classOf = (members: string, before = '') =>
  `${before}\nexport default class Thing { ${members}\n show() { return { ...this } } }`

const editions = (...members: string[]) =>
  members.map((one, edition) => classOf(`${one}\n edition() { return ${edition} }`))

const LINE = `class Line {
  #note = 'x'
  constructor(public item: string, public cents: number) {}
  label() { return this.item }
  toJSON() { return this.item }
}
class Hidden { #key = 1; get key() { return this.#key } }`

const PROFILE = `name = ''; draft = null; write(name, draft) { Object.assign(this, { name, draft }) }`
const UPGRADED = [['edition'], ['show'], ['write', 'Ann', 'Dear Bob']] as const

export const PROGRAMS: Record<string, Program> = {
  'upgrade-omits-field': {
    versions: editions(PROFILE, `${PROFILE} onUpgrade({ draft, ...rest }) { return rest }`),
    calls: UPGRADED
  },
  'upgrade-clears-all': {
    versions: editions(PROFILE, `${PROFILE} async onUpgrade() { return {} }`),
    calls: UPGRADED
  },
  'upgrade-to-undeclared-field': {
    versions: editions(
      PROFILE,
      `${PROFILE} onUpgrade({ draft }) { return { text: draft } } read() { return this.text }`
    ),
    calls: UPGRADED
  },
  'upgrade-changes-previous': {
    versions: editions(
      ...[
        '',
        'onUpgrade(previous) { for (const line of previous.lines) line.count ??= 1; this.format = 2 }',
        'onUpgrade({ lines }) { lines.forEach((line) => { delete line.old }); this.format = 3 }',
        'onUpgrade(previous: any) { const all = previous.lines as unknown[]; all?.push(this.format) }',
        'onUpgrade(previous) { Reflect.set(previous.lines[0], "isFirst", true) }'
      ].map((handler) => `lines = [{ old: 1 }]; calls = 0; use() { this.calls++ } ${handler}`)
    ),
    calls: [['use'], ['edition'], ['show']]
  },
  'upgrade-returns-previous': {
    versions: editions(
      'lines = [{}]; calls = 0; use() { this.calls++ }',
      'lines = []; use() {} onUpgrade(previous) { this.lines[0].count = 1; return { ...previous } }'
    ),
    calls: [['use'], ['edition'], ['show']]
  },
  'upgrade-returns-frozen': {
    versions: editions(
      PROFILE,
      `name = ''; write(name, draft) {} draft() {} onUpgrade({ name }) { return Object.freeze({ name, draft: 1 }) }`
    ),
    calls: UPGRADED
  },
  'field-returns': {
    versions: editions(
      ...[
        'draft = 1; get size() { return 1 } set size(_) {}',
        'get size() { return 1 } set size(_) {} onUpgrade({ draft, ...rest }) { return rest }',
        'draft = []; size = 5'
      ].map((members) => `calls = 0; use() { this.calls++ } ${members}`)
    ),
    calls: [['use'], ['edition'], ['show']]
  },
  'takes-dates-as-json': {
    versions: [
      classOf(
        `at(at: Date, ...more: Date[]) { return [at, ...more].map(time) }
        plan(plan: Plan, extra?: Partial<Plan>) { return [times(plan), extra?.at && time(extra.at)] }
        table(all: Record<string, [Date, string]>, text: { at: string | Date; end: Date }) { return [time(all.a[0]), text.at] }
        tags(tags: ReadonlySet<Date>, sizes: Map<string, number>) { return [[...tags].map(time), new Map(sizes).get('a')] }`,
        `interface Timed { at: Date }
        interface Plan extends Timed { steps: readonly Plan[] }
        const time = (at) => new Date(at).getTime(), times = (plan) => [time(plan.at), plan.steps.map(times)]`
      )
    ],
    calls: [
      ['at', 5, '2026-01-31', 6],
      ['plan', { at: '2026-01-31T12:00:00.000Z', steps: [{ at: 7, steps: [] }] }, { at: 8 }],
      ['table', { a: [9, 'x'] }, { at: '2026-01-31', end: 10 }],
      ['tags', [11, 12], [['a', 1]]]
    ]
  },
  'field-becomes-method': {
    versions: editions(PROFILE, `name = ''; write(name) { this.name = name } draft() { return 1 }`),
    calls: [['edition'], ['draft'], ['write', 'Ann', 'Dear Bob'], ['show']]
  },
  'put-omits-field': {
    versions: [
      classOf(`lowest = Infinity; setup = [1]; onPut() { return { lowest: this.setup[0] } }`)
    ],
    calls: [['show']]
  },
  'stores-instances': {
    versions: [
      classOf(
        `lines: Line[] = []; last?: Line; links = { home: new URL('http://a/') }
        add() { this.lines.push((this.last = new Line('tea', 250))); this.scratch = new Hidden() }
        row() { comet.rows.put('a', new Line('tea', 1)); return comet.rows.get('a') }
        give() { return [new Line('tea', 2), new Hidden(), Object.create({ inherited: 1 })] }
        post() { comet.webhook('out', { body: new Line('tea', 3) }); comet.send('stores-instances/one').take(new Line('tea', 4)) }
        static senders = { take: ['*'] }
        take(line) { this.taken = line }`,
        LINE
      )
    ],
    calls: [['add'], ['row'], ['give'], ['post'], ['show']]
  },
  'object-stores-instances': {
    versions: [
      `${LINE}\nexport default { onGet() { this.all = [new Line('tea', 1), new Hidden(), new URL('http://a/')]; return this } }`
    ],
    calls: [['get']]
  },
  'declares-what-it-never-stores': {
    versions: [
      classOf(`pattern: RegExp | null = null; done?: () => void
        test(text: string) { this.pattern = /a/; const found = this.pattern.test(text); this.pattern = null; return found }`)
    ],
    calls: [['test', 'a'], ['show']]
  },
  'awaits-sends': {
    versions: [
      classOf(`static senders = { take: ['*'] }
        n = 0
        take(n) { this.n += n }
        async give() {
          await comet.send('awaits-sends/one').take(1)
          const answer = await comet.webhook('out', { body: 1 })
          return [answer === undefined, (await comet.send('awaits-sends/one').take(2)) ?? 'sent']
        }`)
    ],
    calls: [['give'], ['show']]
  },
  'ignores-a-failed-host-call': {
    versions: [
      classOf(`static ordered = false; n = 0; onUpdate() { return null }
        add() { comet.put('ignores-a-failed-host-call/other', 1); comet.put('ignores-a-failed-host-call/more', 1).then(() => {}); return ++this.n }`)
    ],
    calls: [['add'], ['show']]
  },
  'ignores-a-rejection': {
    versions: [
      classOf(
        `n = 0; async #audit() { throw new Error('no') } add() { this.#audit(); return ++this.n }`
      )
    ],
    calls: [['add'], ['show']]
  },
  'voids-a-rejection': {
    versions: [
      classOf(
        `n = 0; async #audit() { throw new Error('no') } add() { void this.#audit(); void (notify(this.n)); return ++this.n }`,
        'const notify = async (n) => { throw n }'
      )
    ],
    calls: [['add'], ['show']]
  },
  'takes-undefined': {
    versions: [
      classOf(`all = []
        one(a: number) { return a }
        some(a: number, b?: string, c = 3) { return [a, b ?? 'none', c] }
        either(a: string | null, b: number) { return [a, b] }`)
    ],
    calls: [
      ['one', 1, undefined],
      ['some', 1, undefined, 2],
      ['some', 1, null, null],
      ['either', null, 1]
    ]
  },
  'takes-undefined-as-null': {
    versions: [
      classOf(`all = []
        static senders = { take: ['*'] }
        keep(...args) { return this.all.push(args) }
        take(...args) { this.all.push(args) }
        pass() { comet.send('takes-undefined-as-null/one').take(undefined, 1) }
        either(a: string | null, b: number) { return [a, b] }`)
    ],
    calls: [['keep', undefined, 1, undefined], ['either', undefined, 1], ['pass'], ['show']]
  },
  'later-names-as-members': {
    versions: [
      classOf(`static http = 1; static indexes = { a: ['b'] }; static limits = { instructions: 1 }; static migrations = { a: {} }
        static roomOptions = 5; static async find() {}
        room = 'attic'; connections = 0
        onRequest(a) { return a } onJoin(a) { return a } onLeave(a) { return a } onEmit(a) { return a }
        start() { return 1 } status() { return 2 } signal() { return 3 } cancel() { return 4 } result() { return 5 }
        query() { return Thing.limits } join() { return this.room } emit() { return ++this.connections } presence() { return 6 }
        fetch() { return 7 } run() { return 8 } startAs() { return 9 }`)
    ],
    calls: [
      ...['onRequest', 'onJoin', 'onLeave', 'onEmit'].map((name) => [name, 1] as const),
      ...'start status signal cancel result query join emit presence fetch run startAs show'
        .split(' ')
        .map((name) => [name] as const)
    ]
  },
  'later-names-as-its-own': {
    versions: [
      `import { Room, limits, indexes, http } from './base.ts'
      class Response { status = 1 }
      const Intl = { name: 'mine' }, fetch = () => 2, Request = 3
      interface Date { day: number }
      type Set<T> = T[]
      export default class Thing extends Room {
        static limits = limits({ n: 1 }); static indexes = indexes(2); static http = http()
        all(at: Date, tags: Set<string>) { this.last = new Response(); return [Intl.name, fetch(), Request, this.room, Thing.limits, at, tags] }
      }`
    ],
    files: {
      'base.ts': `export class Room { room = 'hall'; onJoin(name: string) { return name } }
        export const limits = (a) => a, indexes = (a) => a, http = () => 1`
    },
    calls: [
      ['all', { day: 1 }, ['a']],
      ['onJoin', 'Ann']
    ]
  },
  'looks-for-globals': {
    versions: [
      classOf(`look() { return [typeof fetch, typeof setTimeout, typeof process, typeof window] }`)
    ],
    calls: [['look']]
  },
  'looks-for-its-file': {
    versions: [classOf(`look() { return typeof import.meta.dirname }`)],
    calls: [['look']]
  },
  'decorator-metadata': {
    versions: [
      classOf(
        `@same run() { return Reflect.getMetadata?.('design:type', this) ?? 1 }`,
        'const same = () => {}'
      )
    ],
    files: {
      'tsconfig.json':
        '{ "compilerOptions": { "experimentalDecorators": true, "emitDecoratorMetadata": true } }'
    },
    calls: [['run']]
  },
  'odd-tsconfig': {
    versions: [classOf('n = 1')],
    files: { 'tsconfig.json': '[]' },
    calls: [['show']]
  },
  'uses-all-actions': {
    versions: [
      classOf(
        `post() { for (let n = 0; n < 64; n++) comet.log(n); this.line = new Line('tea', 1) }`,
        LINE
      )
    ],
    calls: [['post'], ['show']]
  },
  'many-instances': {
    versions: [
      classOf(
        `all = []; fill() { for (let n = 0; n < 400; n++) this.all.push(new Line('', n)); return this.all.length }`,
        LINE
      )
    ],
    calls: [['fill']]
  }
}
