// The console's table of the Raft groups that hold ordered objects, shown in the Network section.
import type { GroupView } from 'halley'
import { Card, NodeName, Row, WideTable } from './parts.tsx'

const STATES = {
  serving: 'serving',
  forming: 'forming',
  electing: 'electing',
  lost: 'no majority'
} as const

export function Groups({ groups }: { readonly groups: readonly GroupView[] }) {
  const serving = groups.filter(({ state }) => state === 'serving').length
  return (
    <Card title="Raft groups" aside={<small>{`${serving} of ${groups.length} serving`}</small>}>
      <WideTable heads={['Group', 'State', 'Leader', 'Other members']}>
        {groups.map(({ group, state, leader, members }) => (
          <Row key={group} head={group}>
            <td class={state === 'serving' ? '' : 'down'}>{STATES[state]}</td>
            <td>{leader !== undefined && <NodeName id={leader} />}</td>
            <td>
              {members
                .filter(({ node }) => node !== leader)
                .map(({ node, state }, at) => (
                  <span key={node} class={state === 'current' ? '' : 'down'}>
                    {at > 0 && ', '}
                    <NodeName id={node} />
                    {state !== 'current' && ` (${state})`}
                  </span>
                ))}
            </td>
          </Row>
        ))}
      </WideTable>
    </Card>
  )
}
