// The console's page for one object: its state, code, replies, copies, timers, budgets and log,
// updated live. Throughout, `name` is the object's key, with a mark in front if it is ordered
// (keys.ts).
import { wallMs } from '@halley/clock'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { asUser } from './acting.tsx'
import { type Access, type Json, may, objectPath, read, watch, withPayload } from './api.ts'
import type { Instance } from './class.tsx'
import { Connections } from './connections.tsx'
import { Button, Form, Input, Submit } from './controls.tsx'
import { type Difference, differences } from './differences.ts'
import { Editor } from './editor.tsx'
import { linkTo, linkToClass, useLoaded, useRequest } from './hooks.ts'
import { bareKey, isInternal, isOfTrackers, isOrdered } from './keys.ts'
import { Methods } from './methods.tsx'
import { loadObject, type ObjectState, type Version } from './object-state.ts'
import { Outbox } from './outbox.tsx'
import {
  Card,
  Fact,
  KeyName,
  Loading,
  Meter,
  Name,
  NodeName,
  PartialView,
  Problem,
  Row,
  Table,
  Title
} from './parts.tsx'
import { Rows } from './rows.tsx'
import { bytes, duration, grouped, plural, printable, relative } from './text.ts'
import { Changes, Comparison, Value } from './value.tsx'
import { DeleteButton, showPutDialog, UpdateButton } from './write-dialogs.tsx'

/**
 * The polling interval for a missing object, and for one with `onGet`. Other objects are watched.
 */
const POLL_MS = 2_000

/** Changes that are kept while the page is open. */
const CHANGES = 50

export function ObjectView(props: {
  readonly name: string
  readonly access: Access
  /** Present if the key belongs to a class. */
  readonly instance: Instance | undefined
}) {
  const { name, access } = props
  const { value, error, reload } = useLoaded(() => loadObject(name, access), [name, access.right])
  const isMissing = error?.code === 'NOT_FOUND'
  // The page polls in three cases, and otherwise watches. An object with an onGet is polled,
  // because a watch would run that handler. So is a missing object, which may be created with one.
  // And an object with waiting sends is polled, because a watch misses the changes of its outbox.
  const isPolled =
    isMissing || (value && (value.handlers.includes('onGet') || value.inspection.outbox?.size > 0))
  useChanges(name, isPolled, reload)
  const shown = isMissing ? undefined : value
  const code = shown?.versions?.at(-1)?.code
  const version = STUB.exec(code ?? '')?.[1]
  // The key may have the form of an instance's and yet hold another object: a plain value, or code
  // that is not the stub of a class.
  const isOther =
    shown !== undefined && (code === undefined ? !shown.isActive : version === undefined)
  const instance = isOther ? undefined : props.instance
  if (isMissing && instance === undefined) return <Missing name={name} access={access} />
  if (shown === undefined && !isMissing) return <Loading error={error} />
  const part = { name, access }
  return (
    <article>
      <Title name={bareKey(name)} badges={badgesOf(name)}>
        {shown !== undefined && (
          <Actions {...part} shown={shown} isInstance={instance !== undefined} />
        )}
      </Title>
      {!isMissing && <Problem error={error} />}
      {isInternal(name) && <InternalNote name={name} />}
      {instance === undefined ? (
        shown?.isActive && <p class="lead">{explain(shown.handlers, code)}</p>
      ) : (
        <p class="lead">
          This is an <strong>instance</strong> of the class{' '}
          <a href={linkToClass(instance.of.name)}>{instance.of.name}</a>
          {version !== undefined && `, version ${version}`}.
          {isMissing && ' It does not exist until a method changes it.'}
        </p>
      )}
      <div class="columns">
        <div>
          {instance !== undefined && may(access, 'write') && <Methods instance={instance} />}
          {instance !== undefined &&
            isOrdered(name) &&
            shown !== undefined &&
            may(access, 'operate') && <Connections instance={instance} />}
          {shown !== undefined && (
            <Contents {...part} shown={shown} isInstance={instance !== undefined} />
          )}
        </div>
        <div>{shown !== undefined && <Details {...part} shown={shown} />}</div>
      </div>
    </article>
  )
}

function badgesOf(name: string): string[] {
  return [...(isOrdered(name) ? ['ordered'] : []), ...(isInternal(name) ? ['internal'] : [])]
}

function InternalNote({ name }: { readonly name: string }) {
  return (
    <p class="lead">
      Halley maintains this <strong>internal object</strong> for{' '}
      {isOfTrackers(name) ? (
        <>
          the BitTorrent trackers. It may hold secrets, so only operators can read it. To change it,
          use <code>halley tracker</code>.
        </>
      ) : (
        'the members of a topic.'
      )}
    </p>
  )
}

/**
 * Matches the stub that an instance has as its code. It only names a version of the class
 * (model/src/record/instance.ts).
 */
const STUB = /^throw 'version (\d+) of a class /

interface ShownPart extends Part {
  readonly shown: ObjectState
}

function Contents({
  name,
  access,
  shown,
  isInstance
}: ShownPart & { readonly isInstance: boolean }) {
  const { versions, isActive, handlers } = shown
  return (
    <>
      {isActive && !isInstance && <Get name={name} handlers={handlers} />}
      {versions === undefined ? (
        <Card title="State">
          {may(access, 'operate') ? (
            <PartialView lacks="the state" />
          ) : (
            <p class="quiet">
              The object’s code decides what clients get.{' '}
              {access.isPublic
                ? 'To see the state, open the console at the node’s admin address.'
                : 'To see the state, you need a token with the scope “operate”.'}
            </p>
          )}
        </Card>
      ) : (
        <Versions
          name={name}
          shown={shown}
          versions={versions}
          access={access}
          isInstance={isInstance}
        />
      )}
      {shown.inspection.versions[0].rows !== undefined && may(access, 'operate') && (
        <Rows key={name} name={name} revision={shown.inspection.revision} />
      )}
      {!isInstance && versions?.at(-1)?.code !== undefined && (
        <Card
          title="Code"
          aside={!isInternal(name) && <a href={linkTo('code', name)}>Edit and try</a>}
        >
          <Editor text={versions.at(-1)?.code?.trimEnd() ?? ''} label="Code of the object" />
        </Card>
      )}
      <History versions={versions} />
    </>
  )
}

function Details({ name, access, shown: { inspection, isActive } }: ShownPart) {
  const latest = inspection.versions.at(-1)
  const allowed = inspection.limits[latest.codeHash === undefined ? 'valueBytes' : 'stateBytes']
  return (
    <>
      {inspection.stuck?.map(({ kind, since, code, cause, message, remedy }: Json) => (
        <Card key={kind} title="This object is stuck" aside={relative(since)}>
          <p>
            It needs attention: {cause}. {remedy}.
          </p>
          {kind !== 'siblings' && (
            <p class="quiet">{printable([code, message ?? []].flat().join(': '))}</p>
          )}
        </Card>
      ))}
      <Copies inspection={inspection} name={name} access={access} />
      <Card title="Metadata">
        <dl>
          <dt>Written</dt>
          <dd title={new Date(latest.writtenAt).toISOString()}>{relative(latest.writtenAt)}</dd>
          <dt>{isOrdered(name) ? 'Revision' : 'Version'}</dt>
          <dd>
            <code>{inspection.revision ?? latest.version}</code>
          </dd>
          <dt>Expires</dt>
          <dd>{latest.expiresAt === undefined ? 'never' : relative(latest.expiresAt)}</dd>
        </dl>
        <Meter label="State" used={latest.stateBytes} allowed={allowed} show={bytes} />
      </Card>
      {isActive && <Timers timers={latest.timers ?? []} />}
      {inspection.outbox !== undefined && <Outbox outbox={inspection.outbox} />}
      {isActive && <Budgets spent={inspection.spent} />}
      {isActive && may(access, 'operate') && <Log name={name} />}
    </>
  )
}

/**
 * Loads the object again when it changes, by polling or by a watch.
 * @param isPolled undefined until the object has been loaded; the hook does nothing until then
 */
function useChanges(
  name: string,
  isPolled: boolean | undefined,
  reload: () => Promise<void>
): void {
  useEffect(() => {
    if (isPolled === undefined) return
    if (isPolled) {
      let isLoading = false
      const timer = setInterval(async () => {
        if (document.hidden || isLoading) return
        isLoading = true
        await reload()
        isLoading = false
      }, POLL_MS)
      return () => clearInterval(timer)
    }
    const ended = new AbortController()
    void (async () => {
      while (!ended.signal.aborted) {
        try {
          for await (const _ of watch(name, ended.signal)) await reload()
        } catch {
          // If the watch fails, the reload shows the error, or the object as it is now.
          if (!ended.signal.aborted) await reload()
        }
        await new Promise((resolve) => setTimeout(resolve, POLL_MS))
      }
    })()
    return () => ended.abort()
  }, [name, isPolled, reload])
}

/** When each handler runs, for the sentence that introduces an active object. */
const RUNS: Readonly<Record<string, string>> = {
  onPut: 'when the object is created',
  onUpdate: 'when a client updates it',
  onUpgrade: 'when it gets new code',
  onGet: 'each time it is read',
  onDelete: 'before it is deleted',
  onTimer: 'when a timer is due',
  onMessage: 'when another object sends it a message',
  onAnswer: 'when one of its messages or webhooks is answered',
  onMerge: 'to merge concurrent versions',
  selectReplicas: 'to choose nodes for extra copies'
}

/** Halley adds these handlers to code with crdt fields, if its author has not written them. */
const ADDED = ['onGet', 'onMerge']

function explain(handlers: readonly string[], code: string | undefined) {
  // A handler counts as added if the code is known, and does not mention it.
  const isAdded = (handler: string) => ADDED.includes(handler) && code?.includes(handler) === false
  const runs = handlers.filter((handler) => Object.hasOwn(RUNS, handler) && !isAdded(handler))
  return (
    <>
      This is an <strong>active object</strong>. The nodes that store it run its code
      {runs.map((handler, at) => (
        <span key={handler}>
          {at === 0 ? ': ' : at === runs.length - 1 ? ' and ' : ', '}
          <code>{handler}</code> {RUNS[handler]}
        </span>
      ))}
      .
    </>
  )
}

interface Part {
  readonly name: string
  readonly access: Access
}

function Missing({ name, access }: Part) {
  return (
    <div class="empty">
      <p>
        There is no object under <KeyName name={name} />.
      </p>
      {may(access, 'write') && (
        <Button class="primary" onClick={() => showPutDialog({ access, name })}>
          Create it
        </Button>
      )}
    </div>
  )
}

function Actions(props: ShownPart & { readonly isInstance: boolean }) {
  const { name, shown, access, isInstance } = props
  if (!may(access, 'write') || isInternal(name)) return null
  return (
    <div class="row">
      {!shown.isActive && shown.versions?.length === 1 && (
        <Button onClick={() => showPutDialog({ access, name, replaced: shown })}>Edit</Button>
      )}
      {!isInstance && shown.handlers.includes('onUpdate') && <UpdateButton name={name} />}
      <DeleteButton {...props} />
    </div>
  )
}

/** What a client would get. Unlike the rest of the page, this runs the object's code. */
function Get({ name, handlers }: { readonly name: string; readonly handlers: readonly string[] }) {
  const {
    result: body,
    error,
    isSending,
    send
  } = useRequest((form: FormData) =>
    read(asUser(withPayload(objectPath(name), String(form.get('payload')))))
  )
  return (
    <Card title="What clients get">
      <Form class="row" draft={`get ${name}`} onSubmit={send}>
        <Submit disabled={isSending}>Get</Submit>
        <Input
          name="payload"
          aria-label="Payload, as JSON"
          placeholder="Optional payload, as JSON"
          autocomplete="off"
        />
      </Form>
      <div aria-live="polite">
        <Problem error={error} />
        {body?.error && (
          <p class="problem" role="alert">
            The versions conflict, so clients get these siblings, and no one value.{' '}
            <code>CONFLICT</code>
          </p>
        )}
        {body !== undefined &&
          (body.error ? body.siblings : [body]).map(({ value, version }: Json) => (
            <Value key={version} value={value} />
          ))}
        {body !== undefined && (
          <p class="quiet">
            {handlers.includes('onGet') ? 'The onGet handler ran' : 'The get ran'} on node{' '}
            <NodeName id={body.coordinator} />, and used {grouped(body.usage.instructions)}{' '}
            instructions.
          </p>
        )}
      </div>
    </Card>
  )
}

function Versions(
  props: ShownPart & { readonly versions: readonly Version[]; readonly isInstance: boolean }
) {
  const { name, shown, versions, access } = props
  const found = useMemo(() => differences(versions.map(({ value }) => value)), [versions])
  if (versions.length === 1)
    return (
      <Card title={shown.isActive ? 'State' : 'Value'}>
        <Value value={versions[0]?.value} />
      </Card>
    )
  const canMerge = !shown.isActive && may(access, 'write')
  const takesUpdates = shown.handlers.includes('onUpdate') && !props.isInstance
  return (
    <Card title={`${versions.length} concurrent versions`}>
      <p class="quiet">
        These versions were written independently, so none of them replaces the others.{' '}
        {shown.isActive
          ? `To resolve the conflict, deploy code that has an onMerge handler${takesUpdates ? ', or send an update that keeps only the last version' : ''}.`
          : 'Choose one, and edit it if necessary. The result replaces them all.'}
      </p>
      <Comparison found={found} heads={versions.map((_, at) => `Version ${at + 1}`)} />
      <div class="versions">
        {versions.map(({ value }, at) => {
          const { version, writtenAt } = shown.inspection.versions[at] ?? {}
          return (
            <div key={version ?? at}>
              <small>
                <strong>Version {at + 1}</strong> <code>{version}</code>{' '}
                {writtenAt !== undefined && relative(writtenAt)}
              </small>
              <Value value={value} lines={0} />
              {canMerge && (
                <Button onClick={() => showPutDialog({ access, name, replaced: shown, start: at })}>
                  Start from this version
                </Button>
              )}
            </div>
          )
        })}
      </div>
      {takesUpdates && may(access, 'write') && (
        <UpdateButton name={name} resolves={shown.context as string} />
      )}
    </Card>
  )
}

interface Change {
  readonly at: Date
  readonly found: readonly Difference[]
}

/** How the state has changed since the page was opened. */
function History({ versions }: { readonly versions: readonly Version[] | undefined }) {
  const [{ changes }, setSeen] = useState<{ state?: unknown; changes: readonly Change[] }>({
    changes: []
  })
  useEffect(() => {
    if (versions === undefined) return
    const state = versions.at(-1)?.value
    setSeen(({ state: before = state, changes }) => {
      const found = differences([before, state])
      const added = found.length === 0 ? [] : [{ at: new Date(wallMs()), found }]
      return { state, changes: [...added, ...changes].slice(0, CHANGES) }
    })
  }, [versions])
  if (versions === undefined) return null
  return (
    <Card title="Changes">
      {changes.length === 0 && (
        <p class="quiet">The object has not changed since you opened this page.</p>
      )}
      <ol class="changes" aria-live="polite">
        {changes.map(({ at, found }) => (
          <li key={at.getTime()}>
            <time dateTime={at.toISOString()}>{at.toLocaleTimeString()}</time>
            <Changes found={found} />
          </li>
        ))}
      </ol>
    </Card>
  )
}

function Copies({ inspection, name, access }: Part & { readonly inspection: Json }) {
  const { replicas, quorum, coordinator } = inspection
  const latest: readonly string[] = inspection.versions.map(({ version }: Json) => version)
  const stateOf = ({ versions }: Json) => {
    if (versions === undefined) return isOrdered(name) ? 'has no copy yet' : 'is not responding'
    if (latest.every((version) => versions.includes(version))) return 'is up to date'
    return versions.length === 0 ? 'has no copy yet' : 'has an older version'
  }
  const roleOf = ({ node, role }: Json) => {
    if (node === coordinator) return isOrdered(name) ? 'leader' : 'coordinator'
    return role === 'home' ? '' : role
  }
  return (
    <Card
      title={isOrdered(name) ? 'Raft group members' : 'Copies'}
      aside={may(access, 'monitor') && <a href={linkTo('network', name)}>Show in the network</a>}
    >
      <Table>
        {replicas.map((replica: Json) => (
          <Row key={replica.node} head={<NodeName id={replica.node} />}>
            <td>{stateOf(replica)}</td>
            <td class="quiet">{roleOf(replica)}</td>
          </Row>
        ))}
      </Table>
      <p class="quiet">
        The object has {quorum.n === 1 ? 'one copy' : `${quorum.n} copies`}.{' '}
        {isOrdered(name)
          ? `Each request needs a majority, which is ${plural(quorum.w, 'node')}.`
          : `A write waits for ${plural(quorum.w, 'node')}, and a read for ${plural(quorum.r, 'node')}.`}
      </p>
    </Card>
  )
}

function Timers({ timers }: { readonly timers: readonly Json[] }) {
  return (
    <Card title="Timers">
      {timers.length === 0 && <p class="quiet">No timers are set.</p>}
      <dl>
        {timers.map(({ name, due, every, on, failures }) => (
          <Fact key={name} term={<Name text={name} />}>
            {relative(due)}
            {every !== undefined && `, every ${duration(every)}`}
            {on === 'replica' && ', on every replica'}
            {failures !== undefined && `. Failed attempts: ${failures}`}
          </Fact>
        ))}
      </dl>
    </Card>
  )
}

function Budgets({ spent }: { readonly spent: Json }) {
  const { cpuMicros, bytes: sent, operations, storage } = spent
  const seconds = (micros: number) => `${grouped(micros / 1_000)} ms`
  return (
    <Card title="Budget usage">
      {cpuMicros.allowed === 0 ? (
        <p class="quiet">Deployed code is exempt from the CPU and traffic budgets.</p>
      ) : (
        <>
          <Meter
            label="CPU, last minute"
            used={cpuMicros.spent}
            allowed={cpuMicros.allowed}
            show={seconds}
          />
          <Meter label="Sent, last minute" used={sent.spent} allowed={sent.allowed} show={bytes} />
        </>
      )}
      <Meter
        label="Outgoing calls"
        used={operations.allowed - operations.left}
        allowed={operations.allowed}
      />
      <Meter
        label="Owner’s storage"
        used={storage.ownerBytes}
        allowed={storage.allowed}
        show={bytes}
      />
    </Card>
  )
}

function Log({ name }: { readonly name: string }) {
  const { value } = useLoaded(() => read(objectPath(name, '/logs')), [name], POLL_MS)
  const lines: readonly Json[] = value?.lines ?? []
  return (
    <Card title="Log on this node">
      {lines.length === 0 && (
        <p class="quiet">
          The log is empty. The output of <code>comet.log</code> appears here.
        </p>
      )}
      <ol class="log">
        {lines.toReversed().map(({ seq, at, event, method, text, failed }) => (
          <li key={seq} class={failed ? 'failed' : ''}>
            <time dateTime={new Date(at).toISOString()}>{new Date(at).toLocaleTimeString()}</time>{' '}
            <b>{printable(method ?? event)}</b> <bdi>{printable(text)}</bdi>
          </li>
        ))}
      </ol>
    </Card>
  )
}
