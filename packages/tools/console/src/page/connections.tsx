// The part of an instance's page in the console that shows the connections to its room. They are
// polled separately, because their presence data changes while the instance does not.
import { type Json, read, segmentOf } from './api.ts'
import type { Instance } from './class.tsx'
import { useLoaded } from './hooks.ts'
import { Card, Name, NodeName, Problem } from './parts.tsx'
import { grouped, relative } from './text.ts'
import { Value } from './value.tsx'

const POLL_MS = 1_000

/** Lines of a value that are shown before it is folded. */
const LINES = 4

export function Connections({ instance: { of, id } }: { readonly instance: Instance }) {
  const { value: page, error } = useLoaded(
    () => read(`/v1/rooms/${of.name}/${segmentOf(id)}`),
    [of.name, id],
    POLL_MS
  )
  if (page === undefined || (page.count === 0 && error === undefined)) return null
  const { count, connections } = page
  const more = count > connections.length ? `the first ${connections.length} of ` : ''
  return (
    <Card title="Connections" aside={<span class="quiet">{more + grouped(count)}</span>}>
      <Problem error={error} />
      {connections.map(({ id, user, address, gateway, joinedAt, info, presence }: Json) => (
        <figure class="stored-row" key={id}>
          <figcaption>
            <Name text={user ?? 'a guest'} />{' '}
            <span class="quiet">
              joined {relative(joinedAt)} at <NodeName id={gateway} />
              {address !== undefined && ` from ${address}`}, as <code>{id}</code>
            </span>
          </figcaption>
          {(info ?? presence) !== undefined && (
            <Value
              value={{
                ...(info !== undefined && { info }),
                ...(presence !== undefined && { presence })
              }}
              lines={LINES}
            />
          )}
        </figure>
      ))}
    </Card>
  )
}
