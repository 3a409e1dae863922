// The text of the objects and classes that histories run. model/versions.ts imitates these handlers
// without running them.
import { BEAT_MS, type Code, FAR } from './model/terms.ts'

export function sourceOf(code: Code): string {
  const fields = Object.entries(fieldsOf(code))
  const methods = methodsOf(code).filter(Boolean)
  const comment = `// edition ${code.edition}`
  if (!code.isClass) {
    const members = [...fields.map(([name, initial]) => `${name}: ${initial}`), ...methods]
    return `${comment}\nexport default {\n  ${members.join(',\n  ')}\n}\n`
  }
  const members = [
    `static ordered = false`,
    ...fields.map(([name, initial]) => `${name} = ${initial}`),
    ...methods,
    'ask(changes) { this.apply(changes); return true }',
    `edition() { return ${code.edition} }`,
    'onGet() { return { ...this } }'
  ]
  const imports = "import { comet, crdt, Refusal } from 'halley-dht/object'"
  return `${imports}\nexport default class Subject {\n  ${members.join('\n  ')}\n}\n`
}

function fieldsOf({ isTyped, rename }: Code): Record<string, string> {
  if (!isTyped) return { notes: '[]', n: '0' }
  const counter = {
    none: { count: 'crdt.counter()' },
    byHand: { hits: 'crdt.counter()' },
    declared: { hits: "crdt.renamed('count', crdt.counter())" }
  }[rename]
  const others = { tags: 'crdt.set()', title: 'crdt.latest(0)', best: 'crdt.max(0)' }
  return { notes: '[]', n: '0', ...counter, ...others, items: 'crdt.map(crdt.counter())' }
}

function methodsOf(code: Code): (string | false)[] {
  const counter = code.rename === 'none' ? 'this.count' : 'this.hits'
  const typed = `if (what === 'add') ${counter} += amount
      else if (what === 'title') this.title = amount
      else if (what === 'best') this.best = amount
      else if (what === 'tag') this.tags.add(key)
      else if (what === 'untag') this.tags.delete(key)
      else if (what === 'stock') this.items.set(key, (this.items.get(key) ?? 0) + amount)
      else this.items.delete(key)`
  const tick = { nothing: '', increment: 'this.n++', add: `${counter}++` }[code.tick]
  return [
    `apply(changes) {
    for (const { do: what, text, amount, key, name, at, lifetime } of changes) {
      if (what === 'note') this.notes = [...this.notes.filter((note) => note !== 'merged'), text]
      else if (what === 'increment') this.n++
      else if (what === 'lifetime') this.replication = { lifetime }
      else if (what === 'setTimer') comet.setTimer(name, name === 'once' ? { at } : { at, every: ${BEAT_MS} })
      else if (what === 'clearTimer') comet.clearTimer(name)
      else ${code.isTyped ? typed : "throw new Refusal('UNTYPED')"}
    }
  }`,
    'onUpdate({ changes, answers }) { this.apply(changes); if (answers) comet.answer(true) }',
    `onTimer() { ${tick} }`,
    onUpgradeOf(code, counter),
    code.merge !== 'none' && onMergeOf(code)
  ]
}

function onUpgradeOf({ upgrade, rename, isTyped }: Code, counter: string): string | false {
  const move = "if ('count' in previous) { this.hits = previous.count; delete this.count }"
  const own = {
    none: '',
    constant: 'this.plan = 1',
    total: `this.total = this.notes.length + ${isTyped ? counter : 0}`,
    picky: "if (previous.n % 2 === 1) throw new Error('odd')"
  }[upgrade]
  const lines = [rename === 'byHand' && move, own].filter(Boolean)
  return lines.length > 0 && `onUpgrade(previous) { ${lines.join('; ')} }`
}

/** The result does not depend on which sibling `this` begins as. Its note shows that it has run. */
function onMergeOf({ merge, rename }: Code): string {
  const strict = `comet.clearTimer('repeat')
    comet.setTimer('once', { at: ${FAR} })
    const ends = states.flatMap(({ replication }) => replication?.lifetime?.at ?? [])
    if (ends.length > 0) this.replication = { lifetime: { at: Math.min(...ends) } }`
  return `onMerge(siblings) {
    const states = siblings.map(({ state }) => state)
    this.notes = [...new Set([...states.flatMap(({ notes }) => notes), 'merged'])].sort()
    for (const name of ['n', 'plan', 'total'${rename === 'byHand' ? ", 'hits'" : ''}]) {
      const numbers = states.flatMap((state) => state[name] ?? [])
      if (numbers.length > 0) this[name] = Math.max(...numbers)
    }
    delete this.replication
    ${merge === 'strict' ? strict : ''}
  }`
}
