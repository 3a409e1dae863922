// The sections of a report that count a crawl's nodes and their software. A node's agent string
// names its software. Strangers choose those strings, so they are sanitised here.
import { shown } from '../results/metrics.ts'
import { marked, section, table } from '../results/report.ts'
import { sum } from '../results/statistics.ts'
import { type Agents, agentsIn, type Census, frequencies } from './census.ts'

const MAX_ROWS = 30
const MAX_CHARACTERS = 200

export function censusSections(census: Census): string[] {
  const kinds = frequencies([...census.values()].map(({ state, outcome }) => `${state} ${outcome}`))
  const rows = kinds.map(([kind, nodes]) => [...kind.split(' '), String(nodes)])
  const up = census
    .values()
    .filter(({ state }) => state === 'up')
    .toArray().length
  return [
    section(`Nodes: ${census.size} found, ${up} up`, table(['state', 'outcome', 'nodes'], rows)),
    softwareSection(agentsIn(census), 'nodes.jsonl has the agent of each node.')
  ]
}

export function softwareSection(agents: Agents, note: string): string {
  const all = sum(agents.map(([, nodes]) => nodes))
  const rest = agents.slice(MAX_ROWS)
  const others = [`${rest.length} others`, sum(rest.map(([, nodes]) => nodes))] as const
  const rows = [...agents.slice(0, MAX_ROWS), ...(rest.length > 0 ? [others] : [])].map(
    ([agent, nodes]) => [
      marked('span', plainAgent(agent), 'long'),
      String(nodes),
      shown('success', nodes / all)
    ]
  )
  return section('Software', all === 0 ? '' : table(['agent', 'nodes', 'share'], rows), note)
}

/**
 * An agent string as one line of limited length. Characters that XML refuses, or that change the
 * direction of the surrounding text, are replaced.
 */
export function plainAgent(agent: string, length = MAX_CHARACTERS): string {
  const cut = agent.length > length ? `${agent.slice(0, length)}…` : agent
  return cut.replace(/[\p{Cc}\p{Cs}\p{Bidi_Control}\p{Noncharacter_Code_Point}]/gu, '\uFFFD')
}
