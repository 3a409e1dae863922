// The console's Code section: an editor for an object's code, a sandbox in which to try its events, and the deploy button.
//
// A trial runs one event in the browser, on an object that exists only in this page. Each event starts from the state that the previous one
// left.
import { useCallback, useEffect, useState } from 'preact/hooks'
import type { TrialAnswer, TrialRequest } from '../worker/messages.ts'
import { acting, asUser } from './acting.tsx'
import { type Access, type ApiError, ask, exportOf, type Json, may, objectPath, WITHHELD } from './api.ts'
import { differences } from './differences.ts'
import { Editor } from './editor.tsx'
import { linkTo } from './hooks.ts'
import { bareKey, isOrdered, keyIn } from './keys.ts'
import { Card, Dialog, Form, KeyName, Meter, OrderedBox, Problem } from './parts.tsx'
import { bytes, printable } from './text.ts'
import { Changes, MAX_DIFFERENCES, Value } from './value.tsx'
import { WorkerClient } from './worker-client.ts'

/** Runs events in a web worker of this page (worker/trials.ts). */
const sandbox = new WorkerClient<Omit<TrialRequest, 'id'>, TrialAnswer>(TRIALS)

type NodeLimits = Pick<TrialRequest, 'limits' | 'deployedLimits'>

let limits: Promise<NodeLimits> | undefined

/** The node's limits. Empty if its status is not available, as at an address that serves only objects; trials then use the defaults. */
function limitsOfNode(): Promise<NodeLimits> {
  limits ??= ask('GET', '/v1/status').then(
    ({ body }) => ({ limits: body.limits, deployedLimits: body.deployedLimits }),
    () => ({})
  )
  return limits
}

/** For each event: its handler, its input (the trial's property, and its label), and what happens without the handler. */
const EVENTS: Readonly<
  Record<string, { handler: string; takes?: readonly [string, string]; without: string }>
> = {
  get: { handler: 'onGet', takes: ['payload', 'Payload'], without: 'the answer is the state' },
  update: { handler: 'onUpdate', takes: ['incoming', 'What is put'], without: 'it is replaced' },
  put: { handler: 'onPut', takes: ['payload', 'Payload'], without: 'it is stored' },
  timer: { handler: 'onTimer', without: 'nothing happens' },
  merge: { handler: 'onMerge', takes: ['siblings', 'Versions'], without: 'the versions stay apart' },
  delete: { handler: 'onDelete', takes: ['payload', 'Payload'], without: 'it is deleted' },
  upgrade: {
    handler: 'onUpgrade',
    takes: ['previous', 'State with the former code'],
    without: 'it keeps its state'
  }
}

const DECISIONS: Readonly<Record<string, string>> = {
  accept: 'It is carried out.',
  keep: 'The object stays.',
  refuse: 'The object refuses, and nothing changes.'
}

/** The draft is saved, so that it survives switching sections and reloading the page. */
const DRAFT = 'halley-draft'

/** The code is checked after this many milliseconds without a keystroke. */
const CHECK_MS = 300

interface Draft {
  /** The object that the code came from, or will be deployed to. */
  readonly key: string
  readonly code: string
}

/** The trial object after the events so far. Undefined means the initial data in its code. */
interface TrialObject {
  readonly state?: string
  readonly local?: string
}

export function Code({ access, chosen }: { readonly access: Access; readonly chosen: string }) {
  const [draft, setDraft] = useState<Draft>(readDraft)
  const [error, setError] = useState<ApiError>()
  /** The result of loading the draft's code in the sandbox. */
  const [checked, setChecked] = useState<TrialAnswer>()
  /** The initial trial object. It is replaced when other code is loaded. */
  const [begin, setBegin] = useState<TrialObject>({})
  const change = (next: Partial<Draft>) => setDraft((before) => ({ ...before, ...next }))
  useEffect(() => {
    sandbox.start()
  }, [])
  useEffect(() => {
    if (chosen === '') return
    readObject(chosen, access).then(({ code, ...tried }) => {
      setDraft({ key: chosen, code })
      setBegin(tried)
    }, setError)
    // The key is removed from the address, so that a reload keeps the draft instead of loading the object's code again.
    history.replaceState(null, '', linkTo('code'))
  }, [chosen, access])
  const { code, key } = draft
  const ordered = isOrdered(key)
  useEffect(() => {
    sessionStorage.setItem(DRAFT, JSON.stringify({ code, key }))
    let isLate = false
    const timer = setTimeout(async () => {
      const answer = await sandbox.ask({
        code,
        event: 'load',
        values: { ordered: String(isOrdered(key)) },
        ...(await limitsOfNode())
      })
      if (!isLate) setChecked(answer)
    }, CHECK_MS)
    return () => {
      isLate = true
      clearTimeout(timer)
    }
  }, [code, key])
  const [trialError, setTrialError] = useState<TrialAnswer['error']>()
  const wrong = checked?.error ?? trialError
  const fault = wrong?.line === undefined ? undefined : { ...wrong, line: wrong.line }
  return (
    <>
      <h1>Code</h1>
      <Problem error={error} />
      <div class="columns even">
        <section class="card" aria-label="Editor">
          <header>
            <label class="row">
              Start from
              <select
                value=""
                onChange={({ currentTarget }) => {
                  const example = EXAMPLES.find(({ name }) => name === currentTarget.value)
                  if (example !== undefined) {
                    change({ key: keyIn(example.isOrdered, example.name), code: example.code })
                    setBegin({})
                  }
                  currentTarget.value = ''
                }}
              >
                <option value="">an example…</option>
                {EXAMPLES.map(({ name, about }) => (
                  <option key={name} value={name} title={about}>
                    {name}
                  </option>
                ))}
              </select>
            </label>
            <OrderedBox checked={ordered} onChange={(is) => change({ key: keyIn(is, bareKey(key)) })} />
            <Deploy draft={draft} access={access} change={change} doesLoad={checked?.error === undefined} />
          </header>
          <Editor
            text={code}
            version={begin}
            label="Code of the object"
            onChange={(text) => {
              change({ code: text })
              setTrialError(undefined)
            }}
            fault={fault}
          />
          <p class={checked?.error ? 'bad' : 'quiet'} aria-live="polite">
            {checked === undefined
              ? 'The sandbox starts…'
              : checked.error === undefined
                ? `${bytes(new TextEncoder().encode(code).length)} of code. It loads.`
                : printable(checked.error.message)}
          </p>
          {checked?.warnings?.map(({ message, line }) => (
            <p key={message} class="bad">
              {printable(line === undefined ? message : `Line ${line}: ${message}`)}
            </p>
          ))}
        </section>
        <Trials
          code={code}
          ordered={ordered}
          loaded={checked?.outcome}
          begin={begin}
          onFailed={setTrialError}
        />
      </div>
    </>
  )
}

function readDraft(): Draft {
  const [{ name, code } = { name: '', code: '' }] = EXAMPLES
  return { key: name, code, ...JSON.parse(sessionStorage.getItem(DRAFT) ?? '{}') }
}

/** The code of an object, and its state, if the token permits it. @throws ApiError */
async function readObject(key: string, access: Access): Promise<{ readonly code: string } & TrialObject> {
  const object = may(access, 'operate') ? await exportOf(key) : WITHHELD
  if (object === WITHHELD)
    return { code: (await ask('GET', objectPath(key, '/source'))).body.sources.at(-1).source }
  const { code, value } = (object?.versions ?? [object]).at(-1) ?? {}
  if (code === undefined) return { code: '// This object has no code yet.\nexport default {\n}\n' }
  return { code, state: JSON.stringify(value) }
}

interface Run {
  readonly event: string
  readonly answer: TrialAnswer
  /** The state before the event. */
  readonly before: Json
}

function Trials(props: {
  readonly code: string
  readonly ordered: boolean
  /** The result of loading the code. */
  readonly loaded: Json
  readonly begin: TrialObject
  readonly onFailed: (error: TrialAnswer['error']) => void
}) {
  const { code, ordered, loaded, begin, onFailed } = props
  const [event, setEvent] = useState('get')
  const [given, setGiven] = useState('')
  const [tried, setTried] = useState(begin)
  const [last, setLast] = useState<Run>()
  const reset = useCallback(() => {
    setTried(begin)
    setLast(undefined)
  }, [begin])
  useEffect(reset, [reset])
  const { handler, takes, without } = EVENTS[event] as (typeof EVENTS)[string]
  // Until the code is loaded, assume that every handler exists.
  const has = (name: string): boolean => loaded?.handlers.includes(name) ?? true
  const run = async () => {
    const { user, claims } = acting()
    const values = {
      ordered: String(ordered),
      ...(user !== undefined && { user: JSON.stringify(user) }),
      ...(claims !== undefined && { claims }),
      ...(event !== 'upgrade' && tried.state !== undefined && { state: tried.state }),
      ...(event === 'upgrade' && { previous: tried.state ?? '{}' }),
      ...(event === 'merge' && { siblings: '[{}, {}]' }),
      ...(!ordered && tried.local !== undefined && { local: tried.local }),
      ...(takes !== undefined && given.trim() !== '' && { [takes[0]]: given })
    }
    const answer = await sandbox.ask({ code, event, values, ...(await limitsOfNode()) })
    onFailed(answer.error)
    setLast({ event, answer, before: tried.state === undefined ? loaded?.state : JSON.parse(tried.state) })
    const outcome = answer.outcome as Json
    if (outcome === undefined || outcome.decision === 'refuse') return
    if (event === 'delete') setTried({})
    else setTried({ state: JSON.stringify(outcome.state), local: JSON.stringify(outcome.local) })
  }
  return (
    <div>
      <Card
        title="Try it"
        aside={
          last !== undefined && (
            <button type="button" onClick={reset}>
              Start over
            </button>
          )
        }
      >
        <Form class="stack" onSubmit={() => void run()}>
          <fieldset class="events">
            <legend>Event</legend>
            {Object.entries(EVENTS).map(([name, about]) => (
              <label key={name} class={has(about.handler) ? 'has' : ''}>
                <input
                  type="radio"
                  name="event"
                  checked={name === event}
                  onChange={() => {
                    setEvent(name)
                    setGiven('')
                  }}
                />
                {name}
              </label>
            ))}
          </fieldset>
          {takes !== undefined && (
            <label>
              {takes[1]}, as JSON
              <input
                value={given}
                placeholder={
                  event === 'merge' ? '[{"n": 1}, {"n": 2}]' : event === 'update' ? '{"add": 2}' : 'none'
                }
                spellcheck={false}
                onInput={({ currentTarget }) => setGiven(currentTarget.value)}
              />
            </label>
          )}
          <div class="row">
            <button type="submit" class="primary">
              Run {has(handler) ? handler : event}
            </button>
            {!has(handler) && (
              <span class="quiet">
                There is no {handler}, so {without}.
              </span>
            )}
          </div>
        </Form>
      </Card>
      <div aria-live="polite">{last !== undefined && <Result run={last} />}</div>
    </div>
  )
}

function Result({ run: { event, answer, before } }: { readonly run: Run }) {
  const { error } = answer
  const outcome = answer.outcome as Json
  const changes = differences([before ?? null, outcome?.state ?? null], MAX_DIFFERENCES)
  return (
    <Card title={`After the ${event}`}>
      <Problem error={error as ApiError | undefined} />
      {outcome !== undefined && (
        <dl class="result">
          {event !== 'get' && event !== 'timer' && (
            <>
              <dt>Decision</dt>
              <dd>{DECISIONS[outcome.decision]}</dd>
            </>
          )}
          {outcome.reply !== undefined && (
            <>
              <dt>Answer</dt>
              <dd>
                <Value value={outcome.reply} />
              </dd>
            </>
          )}
          {changes.length > 0 && (
            <>
              <dt>Changed</dt>
              <dd>
                <Changes found={changes} />
              </dd>
            </>
          )}
          <dt>State</dt>
          <dd>
            <Value value={outcome.state} />
          </dd>
          {Object.keys(outcome.local).length > 0 && (
            <>
              <dt>local</dt>
              <dd>
                <Value value={outcome.local} />
              </dd>
            </>
          )}
          {outcome.actions.length > 0 && (
            <>
              <dt>It did</dt>
              <dd>
                {outcome.actions.map((action: Json, at: number) => (
                  <code class="line" key={at}>
                    {action.type === 'log' ? printable(action.text) : printable(JSON.stringify(action))}
                  </code>
                ))}
              </dd>
            </>
          )}
          {outcome.calls !== undefined && (
            <>
              <dt>It asked</dt>
              <dd>
                <Value value={outcome.calls} />
              </dd>
            </>
          )}
        </dl>
      )}
      {answer.shares !== undefined && <Used shares={answer.shares} />}
    </Card>
  )
}

const LIMITS: Readonly<Record<string, string>> = {
  instructions: 'Instructions',
  steps: 'Steps inside the engine',
  memory: 'Memory',
  state: 'Size of the state',
  local: 'Size of local',
  code: 'Size of the code'
}

/** Shows the usage of each limit, the nearest to exhaustion first. */
function Used({ shares }: { readonly shares: NonNullable<TrialAnswer['shares']> }) {
  return (
    <>
      {shares.map(({ limit, used, allowed }) => (
        <Meter
          key={limit}
          label={LIMITS[limit] ?? limit}
          used={used}
          allowed={allowed}
          {...(limit === 'instructions' || limit === 'steps' ? {} : { show: bytes })}
        />
      ))}
    </>
  )
}

function Deploy(props: {
  readonly draft: Draft
  readonly access: Access
  readonly change: (next: Partial<Draft>) => void
  readonly doesLoad: boolean
}) {
  const { draft, access, change, doesLoad } = props
  const { key, code } = draft
  const [planned, setPlanned] = useState<{ readonly isNew: boolean; readonly state: unknown }>()
  const [isDone, setDone] = useState(false)
  const [error, setError] = useState<ApiError>()
  if (!may(access, 'operate'))
    return <span class="quiet">Deploying needs a token with the right “operate”.</span>
  const send = (query: string) =>
    ask('POST', asUser(objectPath(key, `/code${query}`)), { json: JSON.stringify({ code }) })
  const plan = async () => {
    setError(undefined)
    setDone(false)
    try {
      const isNew = await ask('GET', objectPath(key, '/inspect')).then(
        ({ body }) => body.versions.every(({ kind }: Json) => kind !== 'value'),
        ({ code }) => code === 'NOT_FOUND'
      )
      setPlanned({ isNew, state: (await send('?dryRun=true')).body.value })
    } catch (thrown) {
      setPlanned({ isNew: false, state: undefined })
      setError(thrown as ApiError)
    }
  }
  const deploy = () => send('').then(() => setDone(true), setError)
  return (
    <Form class="row" onSubmit={() => void plan()}>
      <label class="row">
        Key
        <input
          value={bareKey(key)}
          required
          size={14}
          spellcheck={false}
          autocomplete="off"
          onInput={({ currentTarget }) => change({ key: keyIn(isOrdered(key), currentTarget.value) })}
        />
      </label>
      <button type="submit" class="primary" disabled={!doesLoad}>
        Deploy
      </button>
      {planned !== undefined && (
        <Dialog title={isDone ? 'Deployed' : 'Deploy the code?'} onClose={() => setPlanned(undefined)}>
          <Problem error={error} />
          {isDone ? (
            <p>
              The nodes that store <KeyName name={key} /> run the code from now on.
            </p>
          ) : (
            planned.state !== undefined && (
              <>
                <p>
                  {planned.isNew ? 'This makes the object ' : 'This gives new code to the object '}
                  <KeyName name={key} />.{' '}
                  {planned.isNew ? 'Its state will be:' : 'It keeps its state, which will be:'}
                </p>
                <Value value={planned.state} />
              </>
            )
          )}
          <div class="row end">
            <button type="button" onClick={() => setPlanned(undefined)}>
              {isDone ? 'Edit on' : 'Cancel'}
            </button>
            {isDone ? (
              <a class="button primary" href={linkTo('objects', key)}>
                Open the object
              </a>
            ) : (
              <button
                type="button"
                class="primary"
                disabled={planned.state === undefined}
                onClick={() => void deploy()}
              >
                Deploy
              </button>
            )}
          </div>
        </Dialog>
      )}
    </Form>
  )
}
