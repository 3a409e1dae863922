// The console's pages for workflows: a workflow's runs by their state, and one run as a timeline,
// with buttons to signal, cancel and resume it.
import { wallMs } from '@halley/clock'
import type { ListedRun, RunError, RunFilter, RunStatus, RunsPage } from 'halley'
import { useState } from 'preact/hooks'
import { asUser } from './acting.tsx'
import { type Access, ask, type Json, jsonOf, may, read, segmentOf } from './api.ts'
import { Button, Check, Field, OpenById, Pager } from './controls.tsx'
import { RequestButton, type RequestProps } from './dialogs.tsx'
import { COSTLY, linkTo, linkToClass, useLoaded, useRead } from './hooks.ts'
import { keyIn } from './keys.ts'
import { Badge, Card, Name, Problem, Row, Table, Title } from './parts.tsx'
import { duration, grouped, plural, printable, relative } from './text.ts'
import { Value } from './value.tsx'
import './runs.css'

const REFRESH_MS = 2_000
const PAGE = 25

/**
 * The first of these states that has runs is shown at first. Failed runs come first, because they
 * need a person.
 */
const STATES: readonly RunFilter[] = [
  'failed',
  'cleanup-failed',
  'running',
  'waiting',
  'completed',
  'cancelled'
]

function linkToRun(workflow: string, id: string): string {
  return linkTo('objects', keyIn(true, `${workflow}/${id}`))
}

export function Runs({ workflow, access }: { readonly workflow: string; readonly access: Access }) {
  const mayList = may(access, 'operate')
  const [chosen, setChosen] = useState<RunFilter>()
  const { value: counts, error } = useLoaded(
    async (): Promise<Partial<Record<RunFilter, number>> | undefined> => {
      if (!mayList) return undefined
      const [{ runs, failedCleanups }] = (await read(`/v1/workflows?name=${workflow}`)).workflows
      return { ...runs, 'cleanup-failed': failedCleanups }
    },
    [workflow, mayList],
    REFRESH_MS,
    COSTLY
  )
  const state = chosen ?? STATES.find((one) => counts?.[one])
  // The first choice is kept. Otherwise the list would jump to another state while the user reads
  // it.
  if (chosen === undefined && state !== undefined) setChosen(state)
  return (
    <Card title="Runs">
      <div class="stack">
        <OpenById placeholder="Run id" linkOf={(id) => linkToRun(workflow, id)} />
        <Problem error={error} />
        {!mayList && (
          <p class="quiet">To see the list, you need a token with the scope “operate”.</p>
        )}
        {counts !== undefined && (
          <div class="row">
            {STATES.filter((one) => counts[one] !== undefined).map((one) => (
              <Button
                key={one}
                class={one === state ? 'primary' : ''}
                aria-pressed={one === state}
                onClick={() => setChosen(one)}
              >
                {grouped(counts[one] ?? 0)} {one}
              </Button>
            ))}
          </div>
        )}
        {state !== undefined && <RunList key={state} workflow={workflow} state={state} />}
      </div>
    </Card>
  )
}

function RunList({ workflow, state }: { readonly workflow: string; readonly state: RunFilter }) {
  const [cursors, setCursors] = useState<readonly string[]>([])
  const next = cursors.at(-1)
  const query = new URLSearchParams({
    state,
    limit: String(PAGE),
    ...(next !== undefined && { next })
  })
  const { value: page, error } = useRead<RunsPage>(
    `/v1/workflows/${workflow}?${query}`,
    REFRESH_MS,
    COSTLY
  )
  if (page === undefined) return <Problem error={error} />
  const hasErrors = state === 'failed' || state === 'cleanup-failed'
  const row = ({ id, startedAt, endedAt = wallMs(), version, code, cleanupError }: ListedRun) => (
    <Row key={id} head={<Name text={id} href={linkToRun(workflow, id)} />}>
      <td>{relative(startedAt)}</td>
      <td>{duration(Math.max(0, endedAt - startedAt))}</td>
      <td>{version}</td>
      {hasErrors && (
        <td>
          <code>{printable(cleanupError ?? code ?? '')}</code>
        </td>
      )}
    </Row>
  )
  return (
    <>
      {page.runs.length === 0 ? (
        <p class="quiet">No runs are in this state.</p>
      ) : (
        <Table
          class="runs"
          heads={['Run', 'Started', 'Duration', 'Version', ...(hasErrors ? ['Error'] : [])]}
        >
          {page.runs.map(row)}
        </Table>
      )}
      {(next ?? page.next) !== undefined && (
        <div class="row end">
          <Pager
            cursors={cursors}
            next={page.next}
            onTurn={setCursors}
            labels={['Newer', 'Older']}
          />
        </div>
      )}
    </>
  )
}

interface RunProps {
  readonly workflow: string
  readonly id: string
  readonly access: Access
}

export function RunPage({ workflow, id, access }: RunProps) {
  const pathOf = (rest = '') => `/v1/workflows/${workflow}/${segmentOf(id)}${rest}`
  const { value, error } = useLoaded(() => read<RunStatus>(pathOf()), [workflow, id], REFRESH_MS)
  const status = error?.code === 'RUN_UNKNOWN' ? undefined : value
  const post = (rest: string, json: string) => ask('POST', asUser(pathOf(rest)), { json })
  const start = (form: FormData) => post('', jsonOf(`[${form.get('args')}]`))
  const resume = (form: FormData) => post('/resume', JSON.stringify({ retry: form.has('retry') }))
  const signal = (form: FormData) =>
    post(
      `/signals/${segmentOf(String(form.get('name')))}`,
      jsonOf(String(form.get('value') || 'null'))
    )
  const cancel = (form: FormData) =>
    post('/cancel', JSON.stringify({ reason: form.get('reason'), force: form.has('force') }))
  const mayAct = may(access, 'write')
  const isOpen =
    status !== undefined && status.state !== 'completed' && status.state !== 'cancelled'
  const badges =
    status === undefined ? [] : [status.state, ...(status.isCancelling ? ['being cancelled'] : [])]
  return (
    <article>
      <Title name={`${workflow}/${id}`} badges={badges}>
        {mayAct && error?.code === 'RUN_UNKNOWN' && (
          <Action verb="Start" send={start}>
            <Field name="args" label="Arguments" placeholder="JSON values, separated by commas" />
          </Action>
        )}
        {mayAct &&
          (status?.state === 'failed' ||
            (status?.state === 'cancelled' && status.cleanupError)) && (
            <Action verb="Resume" send={resume}>
              <p>
                The run continues with the latest code. If that code does not replay the steps in
                the timeline, the run is left unchanged.
              </p>
              <Check name="retry">Retry the step that made the run fail</Check>
            </Action>
          )}
        {mayAct && isOpen && (
          <>
            <Action verb="Signal" send={signal}>
              <Field
                name="name"
                label="Name"
                required
                defaultValue={status.waitsFor?.find(({ kind }) => kind === 'receive')?.name ?? ''}
              />
              <Field name="value" label="Value" placeholder="JSON or plain text" />
            </Action>
            <Action verb="Cancel" isDanger send={cancel}>
              <p>
                The steps in flight will finish, and then only the run’s cleanup will continue.
                Completed steps are not undone.
              </p>
              <Field name="reason" label="Reason" />
              <Check name="force">End the run immediately, and skip its cleanup</Check>
            </Action>
          </>
        )}
      </Title>
      <p class="lead">
        This is a <strong>run</strong> of the workflow{' '}
        <a href={linkToClass(workflow)}>{workflow}</a>
        {status === undefined
          ? '.'
          : `, version ${status.version}. It started ${relative(status.startedAt)}`}
        {status &&
          (status.endedAt === undefined
            ? '.'
            : `, and took ${duration(status.endedAt - status.startedAt)}.`)}
      </p>
      <Problem error={error} />
      {status !== undefined && (
        <div class="stack">
          <Outcome status={status} />
          {mayAct ? (
            <Timeline path={pathOf('/timeline')} status={status} />
          ) : (
            <p class="quiet">To see the timeline, you need a token with the scope “write”.</p>
          )}
        </div>
      )}
    </article>
  )
}

function Failure({ error, lead = '' }: { readonly error: RunError; readonly lead?: string }) {
  const place = error.file === undefined ? '' : `, at ${error.file}:${error.line}:${error.column}`
  return (
    <p class="problem">
      <Name
        text={
          lead + error.message + place + (error.thrownAt ? `, thrown at ${error.thrownAt}` : '')
        }
      />{' '}
      <code>{printable(error.code)}</code>
    </p>
  )
}

function ValueCard({ title, ...shown }: { title: string; value: unknown; lines?: number }) {
  if (shown.value === undefined) return null
  return (
    <Card title={title}>
      <Value {...shown} />
    </Card>
  )
}

function Outcome({ status }: { readonly status: RunStatus }) {
  const { error, cleanupError, inheritedCleanupError, refused, unanswered, result, progress } =
    status
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {cleanupError !== undefined && (
        <Failure error={cleanupError} lead="The run’s cleanup failed: " />
      )}
      {inheritedCleanupError !== undefined && (
        <Failure error={inheritedCleanupError} lead="A cleanup has failed " />
      )}
      <ValueCard
        title="Steps refused after the cancellation"
        value={refused?.map(({ name }) => name)}
      />
      <ValueCard title="Requests without a response" value={unanswered?.map(({ name }) => name)} />
      <ValueCard title="Result" value={result} />
      <ValueCard title="Progress" value={progress} lines={12} />
    </>
  )
}

/** How many items of a timeline are shown at first. */
const SHOWN = 200

/**
 * A run's timeline. Loading it reads the whole journal, so it is reloaded only when the run has
 * changed, and not while a load is in flight.
 */
function Timeline({ path, status }: { readonly path: string; readonly status: RunStatus }) {
  const [limit, setLimit] = useState(SHOWN)
  // `wanted` is the stage of the run for which the timeline is loaded. It catches up with `status`
  // only when that load has ended, with a value or an error.
  const stage = ({ updatedAt, state, steps }: RunStatus) => `${updatedAt} ${state} ${steps}`
  const [wanted, setWanted] = useState(stage(status))
  const { value, previous, error } = useLoaded(
    () => read(`${path}?limit=${limit}`),
    [path, limit, wanted]
  )
  if ((value ?? error) !== undefined && wanted !== stage(status)) setWanted(stage(status))
  const end = status.endedAt ?? Math.max(wallMs(), status.updatedAt)
  // A time as a percentage of the run's duration, for the position and the width of a step's bar.
  const share = (ms: number) => `${(100 * Math.max(0, ms)) / Math.max(1, end - status.startedAt)}%`
  const row = (
    { step, kind, name, at, state, endedAt, until, detail, by }: Json,
    index: number
  ) => (
    <tr key={index}>
      <td>{step}</td>
      <th scope="row">
        <span class="quiet">{printable(kind)}</span> <Name text={name} />
        {by !== undefined && <small> by {printable(by)}</small>}
        {detail !== undefined && <code>{printable(detail)}</code>}
      </th>
      <td>
        {state !== undefined && <Badge text={state} />}
        {state === 'pending' && until !== undefined && <small> ends {relative(until)}</small>}
      </td>
      <td>+{duration(at - status.startedAt)}</td>
      <td>{endedAt !== undefined && duration(endedAt - at)}</td>
      <td class="span">
        <div>
          <i
            class={state ?? 'input'}
            style={{
              left: share(at - status.startedAt),
              width: share(state === undefined ? 0 : (endedAt ?? end) - at)
            }}
          />
        </div>
      </td>
    </tr>
  )
  return (
    <Card
      title="Timeline"
      aside={
        previous?.omitted > 0 && (
          <Button onClick={() => setLimit(Math.min(5 * limit, 100_000))}>
            Show more of {plural(previous.omitted, 'earlier item')}
          </Button>
        )
      }
    >
      <Problem error={error} />
      <Table
        class="runs timeline"
        heads={['Step', 'Action', 'State', 'Started', 'Duration', 'When']}
      >
        {previous?.items.map(row)}
      </Table>
    </Card>
  )
}

function Action({ verb, ...request }: Omit<RequestProps, 'title'>) {
  const title = `${verb} the run`
  return (
    <RequestButton label={`${verb}…`} title={title} verb={title} closeLabel="Close" {...request} />
  )
}
