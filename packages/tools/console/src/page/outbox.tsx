// The part of an object's page in the console that shows its outbox: the messages and webhooks that
// wait, and those that have failed.
import type { Json } from './api.ts'
import { Card, Name } from './parts.tsx'
import { grouped, relative } from './text.ts'

/** @param outbox as `GET …/inspect` answers it */
export function Outbox({ outbox: { size, waiting, failed } }: { readonly outbox: Json }) {
  return (
    <>
      {size > 0 && <Sends title={`Outbox: ${grouped(size)} waiting`} sends={waiting} />}
      {failed.length > 0 && <Sends title="Failed messages and webhooks" sends={failed} />}
    </>
  )
}

function Sends({ title, sends }: { readonly title: string; readonly sends: readonly Json[] }) {
  return (
    <Card title={title}>
      {sends.map(({ id, kind, to, method, sentAt, attempts, isAnswered, error }) => (
        <p key={id} title={id}>
          {isAnswered ? `onAnswer of the ${kind}` : kind} <Name text={method} /> to{' '}
          <Name text={to} />, sent {relative(sentAt)}
          {error !== undefined && (
            <span class="quiet">
              . Attempt {grouped(attempts)}: <Name text={`${error.code}: ${error.message}`} />
            </span>
          )}
        </p>
      ))}
    </Card>
  )
}
