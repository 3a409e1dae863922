// The console's Code section: an editor for an object's code, a sandbox in which to try its events,
// and the deploy button.
//
// A trial runs one event in the browser, on an object that exists only in this page. Each event
// starts from the state that the previous one left.
import type { ComponentChildren } from 'preact'
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import type { TrialAnswer, TrialRequest } from '../worker/messages.ts'
import { acting } from './acting.tsx'
import { IN_EDITOR } from './advice.ts'
import {
  type Access,
  type ApiError,
  exportOf,
  type Json,
  may,
  objectPath,
  read,
  WITHHELD
} from './api.ts'
import { Button, Choice, Field, Form, OrderedBox, Submit } from './controls.tsx'
import { inline } from './data.ts'
import { showDeployDialog } from './deploy.tsx'
import { askToReplaceDraft } from './dialogs.tsx'
import { differences } from './differences.ts'
import { useDraft } from './drafts.ts'
import { Editor } from './editor.tsx'
import { linkTo } from './hooks.ts'
import { bareKey, isOrdered, keyIn } from './keys.ts'
import { versionsOf } from './object-state.ts'
import { Card, Fact, KeyName, Meter, Problem } from './parts.tsx'
import { bytes, grouped, printable } from './text.ts'
import { Changes, Value } from './value.tsx'
import { WorkerClient } from './worker-client.ts'

/** Runs events in a web worker of this page (worker/trials.ts). */
const sandbox = new WorkerClient<Omit<TrialRequest, 'id'>, TrialAnswer>(TRIALS)

/**
 * The node's limits. Empty if its status is not available, as at an address that serves only
 * objects; trials then use the defaults.
 */
let nodeLimits: Promise<Pick<TrialRequest, 'limits' | 'deployedLimits'>> | undefined

async function runTrial(
  code: string,
  event: string,
  values: TrialRequest['values']
): Promise<TrialAnswer> {
  nodeLimits ??= read('/v1/status').then(
    ({ limits, deployedLimits }) => ({ limits, deployedLimits }),
    () => ({})
  )
  return sandbox.ask({ code, event, values, ...(await nodeLimits) })
}

/**
 * For each event: its handler, its input (the trial's property, and its label), and what happens
 * without the handler.
 */
const EVENTS: Readonly<
  Record<string, { handler: string; takes?: readonly [string, string]; without: string }>
> = {
  get: { handler: 'onGet', takes: ['payload', 'Payload'], without: 'a get returns the state' },
  update: {
    handler: 'onUpdate',
    takes: ['incoming', 'Value to put'],
    without: 'the update is refused'
  },
  put: {
    handler: 'onPut',
    takes: ['payload', 'Payload'],
    without: 'the object is stored as it is'
  },
  timer: { handler: 'onTimer', without: 'nothing happens' },
  merge: {
    handler: 'onMerge',
    takes: ['siblings', 'Versions'],
    without: 'the versions are not merged'
  },
  delete: {
    handler: 'onDelete',
    takes: ['payload', 'Payload'],
    without: 'only its creator may delete the object'
  },
  upgrade: {
    handler: 'onUpgrade',
    takes: ['previous', 'Previous state'],
    without: 'the object keeps its state'
  }
}

const INPUT_EXAMPLES: Record<string, string> = {
  merge: '[{"n": 1}, {"n": 2}]',
  update: '{"add": 2}'
}

const DECISIONS: Readonly<Record<string, string>> = {
  keep: 'The object accepts the request.',
  refuse: 'The object refuses the request, and nothing changes.'
}

/** The code is checked after this many milliseconds without a keystroke. */
const CHECK_MS = 300

interface Source {
  /** The object that the code came from, or will be deployed to. */
  readonly key: string
  readonly code: string
}

interface Draft extends Source {
  /**
   * The key and the code as they were loaded or last deployed. If the draft differs from them, the
   * user has edits that exist nowhere else.
   */
  readonly saved: Source
  /** The initial trial object. It is replaced when other code is loaded. */
  readonly begin: TrialObject
}

function draftOf(source: Source, begin: TrialObject = {}): Draft {
  return { ...source, saved: source, begin }
}

function sourceOf({ name, isOrdered, code }: (typeof EXAMPLES)[number]): Source {
  return { key: keyIn(isOrdered, name), code }
}

function isEdited({ key, code, saved }: Draft): boolean {
  return code !== saved.code || bareKey(key) !== bareKey(saved.key)
}

/**
 * The object on which the trials run, after the events so far. Both parts are JSON. If `state` is
 * absent, the object has the initial state that its code declares.
 */
interface TrialObject {
  readonly state?: string
  readonly local?: string
}

/** @param chosen the key of the object whose code to load, or empty */
export function Code({ access, chosen }: { readonly access: Access; readonly chosen: string }) {
  const [draft, change] = useDraft('code', draftOf(sourceOf(EXAMPLES[0]!)))
  const [error, setError] = useState<ApiError>()
  /** The result of loading the draft's code in the sandbox. */
  const [checked, setChecked] = useState<TrialAnswer>()
  // `replaceDraft` reads the draft through this reference, because the user may type while an
  // object's code is being loaded.
  const latest = useRef(draft)
  latest.current = draft
  const replaceDraft = (next: Draft, name: ComponentChildren) => {
    if (isEdited(latest.current)) askToReplaceDraft(name, () => change(next))
    else change(next)
  }
  useEffect(() => {
    sandbox.start()
  }, [])
  useEffect(() => {
    if (chosen === '') return
    const name = (
      <>
        the code of <KeyName name={chosen} />
      </>
    )
    readObject(chosen, access).then((next) => replaceDraft(next, name), setError)
    // The key is removed from the address, so that a reload keeps the draft instead of loading the
    // object's code again.
    history.replaceState(null, '', linkTo('code'))
  }, [chosen])
  const { code, key, begin } = draft
  const ordered = isOrdered(key)
  useEffect(() => {
    let isLate = false
    const timer = setTimeout(async () => {
      const answer = await runTrial(code, 'load', { ordered: String(isOrdered(key)) })
      if (!isLate) setChecked(answer)
    }, CHECK_MS)
    return () => {
      isLate = true
      clearTimeout(timer)
    }
  }, [code, key])
  const [trialError, setTrialError] = useState<TrialAnswer['error']>()
  // The editor marks the error of the load, or else of the last trial, if it has a line.
  const wrong = checked?.error ?? trialError
  const fault = wrong?.line === undefined ? undefined : { ...wrong, line: wrong.line }
  const shownExample =
    EXAMPLES.find((example) => example.code === code && !isEdited(draft))?.name ?? ''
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
                value={shownExample}
                onChange={({ currentTarget }) => {
                  const example = EXAMPLES.find(({ name }) => name === currentTarget.value)
                  // The menu keeps showing the present draft, because the user may decline to
                  // replace it.
                  currentTarget.value = shownExample
                  if (example !== undefined)
                    replaceDraft(draftOf(sourceOf(example)), `the example “${example.name}”`)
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
            <OrderedBox
              checked={ordered}
              onChange={(is) => change({ key: keyIn(is, bareKey(key)) })}
            />
            <Deploy
              draft={draft}
              access={access}
              change={change}
              doesLoad={checked?.error === undefined}
            />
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
              ? 'Starting the sandbox…'
              : checked.error === undefined
                ? `The code loads without errors. Its size is ${bytes(new TextEncoder().encode(code).length)}.`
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

/** The code of an object, and its state, if the token permits it. @throws ApiError */
async function readObject(key: string, access: Access): Promise<Draft> {
  const object = may(access, 'operate') ? await exportOf(key) : WITHHELD
  if (object === WITHHELD)
    return draftOf({ key, code: (await read(objectPath(key, '/source'))).sources.at(-1).source })
  const { code, value } = versionsOf(object ?? {}).at(-1) ?? {}
  if (code === undefined)
    return draftOf({ key, code: '// This object has no code yet.\nexport default {\n}\n' })
  return draftOf({ key, code }, { state: JSON.stringify(value) })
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
  const example = INPUT_EXAMPLES[event] ?? 'none'
  const run = async (form: FormData) => {
    const given = String(form.get('given') ?? '')
    const { user, claims } = acting()
    // The properties of the trial, each as JSON. An upgrade gets the state so far as `previous`.
    // What the user has typed comes last, and so overrides the defaults for an upgrade and a merge.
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
    const answer = await runTrial(code, event, values)
    onFailed(answer.error)
    setLast({
      event,
      answer,
      before: tried.state === undefined ? loaded?.state : JSON.parse(tried.state)
    })
    const outcome = answer.outcome as Json
    if (outcome === undefined || outcome.decision === 'refuse') return
    if (event === 'delete') setTried({})
    else setTried({ state: JSON.stringify(outcome.state), local: JSON.stringify(outcome.local) })
  }
  return (
    <div>
      <Card
        title="Try it"
        aside={last !== undefined && <Button onClick={reset}>Start over</Button>}
      >
        <Form class="stack" draft={`trial ${event}`} onSubmit={run}>
          <Choice
            legend="Event"
            names={Object.keys(EVENTS)}
            chosen={event}
            has={(name) => has(EVENTS[name]!.handler)}
            onChoose={setEvent}
          />
          {takes !== undefined && (
            <Field key={event} name="given" label={`${takes[1]}, as JSON`} placeholder={example} />
          )}
          <div class="row">
            <Submit>Run {has(handler) ? handler : event}</Submit>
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
  const changes = differences([before ?? null, outcome?.state ?? null])
  const valueFact = (term: string, value: unknown) => (
    <Fact term={term}>
      <Value value={value} />
    </Fact>
  )
  return (
    <Card title={`After the ${event}`}>
      <Problem error={error as ApiError | undefined} advice={IN_EDITOR} />
      {outcome !== undefined && (
        <dl class="result">
          {event !== 'get' && event !== 'timer' && (
            <Fact term="Decision">{DECISIONS[outcome.decision]}</Fact>
          )}
          {outcome.reply !== undefined && valueFact('Answer', outcome.reply)}
          {changes.length > 0 && (
            <Fact term="Changed">
              <Changes found={changes} />
            </Fact>
          )}
          {valueFact('State', outcome.state)}
          {Object.keys(outcome.local).length > 0 && valueFact('local', outcome.local)}
          {outcome.actions.length > 0 && (
            <Fact term="Actions">
              {outcome.actions.map((action: Json, at: number) => (
                <code class="line" key={at}>
                  {printable(action.type === 'log' ? action.text : inline(action))}
                </code>
              ))}
            </Fact>
          )}
          {outcome.calls !== undefined && valueFact('Outgoing calls', outcome.calls)}
        </dl>
      )}
      {answer.shares?.map(({ limit, used, allowed }) => {
        const show = limit === 'instructions' || limit === 'steps' ? grouped : bytes
        return (
          <Meter
            key={limit}
            label={LIMITS[limit] ?? limit}
            used={used}
            allowed={allowed}
            show={show}
          />
        )
      })}
    </Card>
  )
}

const LIMITS: Readonly<Record<string, string>> = {
  instructions: 'Instructions',
  steps: 'Engine steps',
  memory: 'Memory',
  state: 'State size',
  local: 'Local state size',
  code: 'Code size'
}

function Deploy(props: {
  readonly draft: Draft
  readonly access: Access
  readonly change: (next: Partial<Draft>) => void
  readonly doesLoad: boolean
}) {
  const { draft, access, change, doesLoad } = props
  const { key, code } = draft
  if (!may(access, 'operate'))
    return <span class="quiet">To deploy, you need a token with the scope “operate”.</span>
  const deploy = () =>
    showDeployDialog({
      name: key,
      code,
      access,
      onDeployed: () => change({ saved: { key, code } })
    })
  const rename = (text: string) => change({ key: keyIn(isOrdered(key), text) })
  return (
    <Form class="row" onSubmit={deploy}>
      <Field label="Key" isInline value={bareKey(key)} required size={14} onText={rename} />
      <Submit disabled={!doesLoad}>Deploy</Submit>
    </Form>
  )
}
