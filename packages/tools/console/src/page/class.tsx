// The console's page for one class: the progress of its rollout, its methods and its instances. A
// rollout moves instances to a new version of the class; the background job that visits them all is
// the sweep.
import type { ClassStatus, ClassView, InstancesPage } from 'halley'
import { useState } from 'preact/hooks'
import { Activity, linkToInstance } from './activity.tsx'
import { type Access, ask, may, read } from './api.ts'
import { Button, Check, OpenById } from './controls.tsx'
import { RequestButton } from './dialogs.tsx'
import { COSTLY, useLoaded, useRead } from './hooks.ts'
import { Indexes } from './indexes.tsx'
import { bareKey, isOrdered } from './keys.ts'
import { Card, Loading, Name, NodeName, PartialView, Problem, Row, Table, Title } from './parts.tsx'
import { Runs } from './runs.tsx'
import { grouped, plural, printable, relative } from './text.ts'

export interface Instance {
  readonly of: ClassView
  readonly id: string
}

/** The instance that has this key, whether it exists or not. */
export function instanceAt(name: string, classes: readonly ClassView[]): Instance | undefined {
  const [, className, id = ''] = /^([^/]+)\/(.+)$/s.exec(bareKey(name)) ?? []
  const of = classes.find((one) => one.name === className && one.ordered === isOrdered(name))
  return of && { of, id }
}

function latestOf({ versions }: ClassView): number {
  return versions.at(-1)?.version ?? 0
}

/** A class's state in a few words: `version 3 for 10 %, upgrading`. */
export function summaryOf(view: ClassView): string {
  const { percent, state } = view
  return `version ${latestOf(view)}${percent < 100 ? ` for ${percent} %` : ''}${view.isPaused ? ', paused' : ''}${state === 'current' ? '' : `, ${state}`}`
}

interface Props {
  readonly view: ClassView
  readonly access: Access
}

export function ClassPage(props: Props) {
  const { view, access } = props
  if (view.isWorkflow) return <WorkflowPage {...props} />
  return (
    <article>
      <ClassTitle {...props} />
      <div class="columns">
        <div>
          {may(access, 'operate') && <Activity view={view} />}
          {may(access, 'operate') ? (
            <Rollout view={view} />
          ) : (
            <Card title="Rollout">
              <p>The class is at {summaryOf(view)}.</p>
              <p class="quiet">
                To count its instances, you need a token with the scope “operate”.
              </p>
            </Card>
          )}
          <Card title="Methods">
            <Signatures methods={view.methods} />
            <p class="quiet">
              {view.methods.length === 0
                ? 'This class has no public methods.'
                : 'Open an instance to call these methods.'}
            </p>
          </Card>
          {view.queries !== undefined && view.queries.length > 0 && (
            <Card title="Query functions">
              <Signatures methods={view.queries} />
            </Card>
          )}
        </div>
        <div>
          <Instances view={view} access={access} />
        </div>
      </div>
      {may(access, 'operate') && view.versions.at(-1)?.indexes && (
        <Indexes className={view.name} linkTo={(id) => linkToInstance(view, id)} />
      )}
    </article>
  )
}

function ClassTitle({ view, access }: Props) {
  const kinds = view.isWorkflow ? ['workflow'] : ['class', ...(view.ordered ? ['ordered'] : [])]
  const mayRollBack =
    may(access, 'operate') && view.versions.length > 1 && view.state !== 'removing'
  return (
    <Title name={view.name} badges={kinds}>
      {mayRollBack && <Rollback view={view} />}
    </Title>
  )
}

function Signatures({ methods }: Pick<ClassView, 'methods'>) {
  return (
    <ul>
      {methods.map(({ name, parameters }) => (
        <li key={name}>
          <code class="line">{printable(`${name}(${parameters.join(', ')})`)}</code>
        </li>
      ))}
    </ul>
  )
}

function WorkflowPage(props: Props) {
  const { view, access } = props
  const { parameters = [] } = view.methods.find(({ name }) => name === 'start') ?? {}
  return (
    <article>
      <ClassTitle {...props} />
      <p class="lead">
        <code>{printable(`${view.name}(${parameters.join(', ')})`)}</code> is at {summaryOf(view)}.
        A run keeps the version that it started with.
      </p>
      <Runs workflow={view.name} access={access} />
    </article>
  )
}

const RECOUNT_MS = 3_000

/**
 * The card with the number of instances at each version. Counting reads every instance, so it is
 * repeated only during a sweep, when the class has changed, or on request.
 */
function Rollout({ view }: { readonly view: ClassView }) {
  const { previous, error, reload } = useLoaded(
    () => read<ClassStatus>(`/v1/classes/${view.name}`),
    [summaryOf(view)],
    view.state === 'current' ? undefined : RECOUNT_MS,
    COSTLY
  )
  return (
    <Card title="Rollout" aside={<Button onClick={reload}>Count again</Button>}>
      <Problem error={error} />
      {previous !== undefined && <Progress status={previous} />}
      {previous === undefined && error === undefined && (
        <p class="quiet">Counting the instances…</p>
      )}
    </Card>
  )
}

function Progress({ status }: { readonly status: ClassStatus }) {
  const { versions, instances, outdated, percent, stable, state, failures, stalled, migrating } =
    status
  const upgraded = versions.at(-1)?.instances ?? 0
  return (
    <>
      {state === 'removing' ? (
        <p>The class is being removed: {plural(instances, 'instance')} left.</p>
      ) : (
        <>
          <p role="status">
            Version {latestOf(status)} is on {grouped(upgraded)} of {plural(instances, 'instance')}
            {outdated > 0 && `, with ${grouped(outdated)} to upgrade`}.
            {percent < 100 &&
              ` The rollout covers ${percent} % of them; the others get version ${stable}.`}
          </p>
          <meter
            min={0}
            max={upgraded + outdated}
            value={upgraded}
            aria-label="Upgraded instances"
          />
        </>
      )}
      <Table heads={['Version', 'Code', 'Deployed', 'Instances']}>
        {versions.toReversed().map(({ version, hash, deployedAt, instances }) => (
          <Row key={version} head={version}>
            <td title={hash}>
              <code>{hash.slice(0, 8)}</code>
            </td>
            <td>{relative(deployedAt)}</td>
            <td>{grouped(instances)}</td>
          </Row>
        ))}
      </Table>
      {migrating && (
        <p>Migrations are still unfinished in {plural(migrating.instances, 'instance')}.</p>
      )}
      {stalled !== undefined && (
        <p class="problem">The upgrade of idle instances cannot finish yet: {printable(stalled)}</p>
      )}
      {failures.length > 0 && (
        <div class="problem">
          <p>These instances failed to upgrade, and are still running their previous version:</p>
          <ul>
            {failures.map(({ id, code, message }) => (
              <li key={id}>
                <Name text={id} href={linkToInstance(status, id)} />: <Name text={message} />{' '}
                <code>{printable(code)}</code>
              </li>
            ))}
          </ul>
        </div>
      )}
      <Silent {...status} />
    </>
  )
}

/**
 * Says that instances may be missing, because nodes have not answered or an open network hides
 * them.
 */
function Silent({ silent, isPartial }: Pick<InstancesPage, 'silent' | 'isPartial'>) {
  if (isPartial) return <PartialView lacks="all instances" />
  if (silent.length === 0) return null
  return (
    <p class="problem">
      Some instances may be missing, because these nodes did not respond:
      {silent.map((id) => [' ', <NodeName key={id} id={id} />])}.
    </p>
  )
}

function Rollback({ view }: Omit<Props, 'access'>) {
  const rollBack = (form: FormData) => {
    const json = JSON.stringify({ version: Number(form.get('version')) })
    return ask('POST', `/v1/classes/${view.name}/rollback`, { json })
  }
  const earlier = view.versions.slice(0, -1).toReversed()
  return (
    <RequestButton
      label="Roll back…"
      title="Roll back the class?"
      verb="Roll back"
      isDanger
      send={rollBack}
    >
      <label>
        Return to the code of
        <select name="version">
          {earlier.map(({ version }) => (
            <option key={version} value={version}>
              version {version}
            </option>
          ))}
        </select>
      </label>
      <p class="quiet">
        {view.isWorkflow
          ? 'New runs get that code as a new version.'
          : 'All instances get that code as a new version. Their state is not rolled back.'}
      </p>
    </RequestButton>
  )
}

/** Instances that each click on "More" adds. */
const LISTED = 50

function Instances({ view, access }: Props) {
  const [outdated, setOutdated] = useState(false)
  return (
    <Card title="Instances">
      <OpenById placeholder="Instance id" linkOf={(id) => linkToInstance(view, id)} />
      {may(access, 'operate') ? (
        <div>
          {view.versions.length > 1 && (
            <Check checked={outdated} onChange={setOutdated}>
              Show only outdated instances
            </Check>
          )}
          <InstanceList
            key={`${outdated} ${summaryOf(view)}`}
            view={view}
            query={outdated ? { outdated: 'true' } : {}}
          />
        </div>
      ) : (
        <p class="quiet">To see the list, you need a token with the scope “operate”.</p>
      )}
    </Card>
  )
}

/** One page of instances, and on request the pages after it. */
function InstanceList({
  view,
  query
}: {
  readonly view: ClassView
  readonly query: Record<string, string>
}) {
  const [max, setMax] = useState(LISTED)
  const { value, error } = useRead<InstancesPage>(
    `/v1/classes/${view.name}/instances?${new URLSearchParams(query)}`
  )
  if (value === undefined) return <Loading error={error} kind="quiet" />
  const { instances, next } = value
  const sorted = instances.toSorted((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))
  // "More" first uncovers the rest of this page. The click after that appends the next page, as a
  // list of its own.
  const isNextShown = next !== undefined && max >= instances.length + LISTED
  return (
    <>
      {instances.length === 0 && query.next === undefined && (
        <p class="quiet">No instances were found.</p>
      )}
      <ul class="keys instances">
        {sorted.slice(0, max).map(({ id, version }) => (
          <li key={id}>
            <a href={linkToInstance(view, id)}>
              <Name text={id} /> <small class="version">version {version}</small>
            </a>
          </li>
        ))}
      </ul>
      <Silent {...value} />
      {isNextShown && <InstanceList view={view} query={{ ...query, next }} />}
      {!isNextShown && (max < instances.length || next !== undefined) && (
        <Button onClick={() => setMax(max + LISTED)}>More</Button>
      )}
    </>
  )
}
