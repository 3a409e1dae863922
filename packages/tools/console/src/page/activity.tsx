// The part of a class's page in the console that shows its failures and the calls of its methods,
// summed over all nodes.
import type { ClassSummary, ClassView, FailureGroup, MethodSummary } from 'halley'
import { linkTo, useRead } from './hooks.ts'
import { keyIn } from './keys.ts'
import { Card, Name, NodeName, Problem, Row, WideTable } from './parts.tsx'
import { grouped, printable, relative } from './text.ts'

const POLL_MS = 2_000

export function linkToInstance({ name, ordered }: ClassView, id: string): string {
  return linkTo('objects', keyIn(ordered, `${name}/${id}`))
}

export function Activity({ view }: { readonly view: ClassView }) {
  const { value, error } = useRead<ClassSummary>(`/v1/classes/${view.name}/activity`, POLL_MS)
  const { failures = [], methods = [], silent = [] } = value ?? {}
  return (
    <>
      <Card title="Failures">
        <Problem error={error} />
        {failures.length > 0 && <Failures view={view} failures={failures} />}
        {value !== undefined && failures.length === 0 && (
          <p class="quiet">Nothing has failed since the nodes started.</p>
        )}
        {silent.length > 0 && (
          <p class="quiet">
            <span class="badge">partial</span> Some failures and calls may be missing, because these
            nodes did not respond:
            {silent.map((id) => [' ', <NodeName key={id} id={id} />])}. They are either down, or do
            not share this data, as is usual on an open network.
          </p>
        )}
      </Card>
      {methods.length > 0 && (
        <Card title="Calls">
          <Calls methods={methods} />
          <p class="quiet">
            These figures cover the calls that clients have made through any node since it started.
          </p>
        </Card>
      )}
    </>
  )
}

function Failures({ view, failures }: { view: ClassView; failures: readonly FailureGroup[] }) {
  return (
    <WideTable class="failures" heads={['Count', 'Failure', 'Latest']}>
      {failures.map(({ code, message, file, line, source, id, count, lastAt, isMixed }) => (
        <tr key={JSON.stringify([code, message, file, line, isMixed])}>
          <td>{grouped(count)}</td>
          <th scope="row">
            <Name text={message} />
            {isMixed && <span class="quiet"> and other messages</span>}
            <div class="quiet">
              <code>{printable(code)}</code> in {printable(source)}
              {line !== undefined &&
                `, at ${file === undefined ? 'line ' : `${printable(file)}:`}${line}`}
            </div>
          </th>
          <td>
            {id === '' ? 'a query function' : <Name text={id} href={linkToInstance(view, id)} />}
            <div class="quiet">{relative(lastAt)}</div>
          </td>
        </tr>
      ))}
    </WideTable>
  )
}

function Calls({ methods }: { readonly methods: readonly MethodSummary[] }) {
  const time = (ms: number) => <td>{ms < 10 ? ms.toFixed(1) : grouped(Math.round(ms))} ms</td>
  return (
    <WideTable heads={['Method', 'Calls', 'Errors', 'Mean', 'p50', 'p99']}>
      {methods.map(({ name, calls, errors, meanMs, p50Ms, p99Ms }) => (
        <Row key={name} head={<code>{printable(name)}</code>}>
          <td>{grouped(calls)}</td>
          <td>{grouped(errors)}</td>
          {[meanMs, p50Ms, p99Ms].map(time)}
        </Row>
      ))}
    </WideTable>
  )
}
