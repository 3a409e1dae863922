// Writes who knows whom as GraphML, which NetworkX, Gephi and igraph read. An edge leads from a
// node to an entry of its routing table.
import { escaped } from '@halley/drawing'
import type { Census, CountedNode } from './census.ts'

type Attribute = readonly [
  name: string,
  type: string,
  of: (node: CountedNode) => string | number | undefined
]

const ATTRIBUTES: readonly Attribute[] = [
  ['state', 'string', ({ state }) => state],
  ['outcome', 'string', ({ outcome }) => outcome],
  ['addresses', 'string', ({ addresses }) => addresses.join(' ')],
  ['agent', 'string', ({ answer }) => answer?.agent],
  ['ms', 'double', ({ answer }) => answer?.ms],
  [
    'entries',
    'int',
    ({ outcome, answer }) => (outcome === 'READ' ? answer?.neighbors?.length : undefined)
  ]
]

/** The file in pieces, because that of a large network exceeds the longest string. */
export function* graphOf(census: Census): Generator<string> {
  yield '<?xml version="1.0" encoding="UTF-8"?>\n<graphml xmlns="http://graphml.graphdrawing.org/xmlns">\n'
  for (const [name, type] of ATTRIBUTES)
    yield `<key id="${name}" for="node" attr.name="${name}" attr.type="${type}"/>\n`
  yield '<graph edgedefault="directed">\n'
  for (const node of census.values()) {
    const data = ATTRIBUTES.map(([name, , of]) => {
      const value = of(node)
      return value === undefined ? '' : `<data key="${name}">${escaped(String(value))}</data>`
    })
    yield `<node id="${escaped(node.id)}">${data.join('')}</node>\n`
  }
  // Nodes beyond the crawl's limit are in routing tables, but not in the census. They are added
  // here, because the tables that name them would otherwise look smaller than they are.
  const named = new Set(census.values().flatMap(({ answer }) => answer?.neighbors ?? []))
  for (const id of named)
    if (!census.has(id))
      yield `<node id="${escaped(id)}"><data key="state">unknown</data><data key="outcome">STOPPED</data></node>\n`
  for (const { id, answer } of census.values())
    yield (answer?.neighbors ?? [])
      .map((other) => `<edge source="${escaped(id)}" target="${escaped(other)}"/>\n`)
      .join('')
  yield '</graph>\n</graphml>\n'
}
