// The messages and webhooks of an object that wait, and those that have failed.
import { Fragment } from 'preact'
import type { Json } from './api.ts'
import { Card, Name } from './parts.tsx'
import { grouped, printable, relative } from './text.ts'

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
      <dl>
        {sends.map(({ id, kind, to, method, sentAt, attempts, isAnswered, error }) => (
          <Fragment key={id}>
            <dt title={id}>
              <Name text={to} />
            </dt>
            <dd>
              {isAnswered ? `onAnswer of the ${kind}` : kind} <code>{printable(method)}</code>, sent{' '}
              {relative(sentAt)}
              {error !== undefined &&
                `. Attempt ${grouped(attempts)}: ${printable(`${error.code}: ${error.message}`)}`}
            </dd>
          </Fragment>
        ))}
      </dl>
    </Card>
  )
}
