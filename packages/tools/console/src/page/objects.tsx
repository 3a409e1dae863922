// The console's Objects section: the list of classes and keys (key-list.tsx), and beside it the
// selected class or object.
import type { ClassView, ListedKey } from 'halley'
import { type Access, may, read } from './api.ts'
import { ClassPage, instanceAt } from './class.tsx'
import { Button, Form, Input, OrderedBox } from './controls.tsx'
import { COSTLY, goTo, linkTo, useLoaded } from './hooks.ts'
import { ClassList, KeyList, REFRESH_MS } from './key-list.tsx'
import { keyOfForm } from './keys.ts'
import { ObjectView } from './object.tsx'
import { KeyName, Level, Name, Problem } from './parts.tsx'
import { RunPage } from './runs.tsx'
import { showPutDialog } from './write-dialogs.tsx'

export function Objects(props: {
  readonly access: Access
  readonly chosen: string
  readonly className: string | undefined
}) {
  const { access, chosen, className } = props
  const catalog = useLoaded(
    async (): Promise<readonly ClassView[]> => (await read('/v1/classes')).classes,
    [access.right],
    REFRESH_MS
  )
  const classes = catalog.value ?? []
  const instance = instanceAt(chosen, classes)
  const view = classes.find(({ name }) => name === className)
  const chosenClass = className ?? instance?.of.name
  return (
    <div class={chosen === '' && className === undefined ? 'split' : 'split chosen'}>
      <aside>
        <div class="row">
          <h1>Objects</h1>
          {may(access, 'write') && (
            <Button class="primary" onClick={() => showPutDialog({ access })}>
              Put
            </Button>
          )}
        </div>
        {may(access, 'operate') ? (
          <>
            <KeyList chosen={chosen} classes={classes} chosenClass={chosenClass} />
            <Share access={access} />
          </>
        ) : (
          <>
            <OpenKey />
            <ClassList classes={classes} chosen={chosenClass} />
            <p class="quiet">
              {access.isPublic
                ? 'Keys are listed only at the node’s admin address.'
                : 'Listing keys needs a token with the scope “operate”.'}
            </p>
          </>
        )}
        <Problem error={catalog.error} />
      </aside>
      <div class="detail">
        <Level.Provider value="h3">
          {chosen !== '' && instance?.of.isWorkflow !== true && (
            <ObjectView key={chosen} name={chosen} access={access} instance={instance} />
          )}
          {instance?.of.isWorkflow && (
            <RunPage key={chosen} workflow={instance.of.name} id={instance.id} access={access} />
          )}
          {view !== undefined && <ClassPage key={view.name} view={view} access={access} />}
        </Level.Provider>
        {className !== undefined && view === undefined && catalog.value !== undefined && (
          <p class="empty">
            <span>
              There is no class <Name text={className} />.
            </span>
          </p>
        )}
        {chosen === '' && className === undefined && <Welcome access={access} />}
      </div>
    </div>
  )
}

/** The introduction, which suggests one of this node's active objects to start with. */
function Welcome({ access }: { readonly access: Access }) {
  const { value } = useLoaded(
    async (): Promise<readonly ListedKey[]> =>
      may(access, 'operate') ? (await read('/v1/keys')).keys : [],
    [access.right],
    REFRESH_MS,
    COSTLY
  )
  const active = value?.find(({ codeHash }) => codeHash !== undefined)
  return (
    <div class="empty">
      <p>Choose an object to see its value, and the nodes that hold its copies.</p>
      {active !== undefined && (
        <p>
          Active objects carry their own code, which those nodes run. For an example, open{' '}
          <a href={linkTo('objects', active.key)}>
            <KeyName name={active.key} />
          </a>
          .
        </p>
      )}
    </div>
  )
}

/** Opens an object whose key the user knows. */
function OpenKey() {
  return (
    <Form class="row" onSubmit={(form) => goTo(linkTo('objects', keyOfForm(form)))}>
      <Input name="key" aria-label="Key" placeholder="Key" required autocomplete="off" />
      <OrderedBox />
      <button type="submit">Open</button>
    </Form>
  )
}

/** Says what share of all keys this node holds, since the list shows only those. */
function Share({ access }: { readonly access: Access }) {
  const { value } = useLoaded(findShare, [access.right], 6 * REFRESH_MS)
  if (value === undefined) return null
  const percent = Math.round(100 * value)
  if (percent >= 100)
    return <p class="quiet">This node has copies of all always-writable objects.</p>
  return (
    <p class="quiet">
      This node has copies of about {percent || 'less than 1'} % of the always-writable objects, and
      lists only those. To open any other object, enter its key: <OpenKey />
    </p>
  )
}

async function findShare(): Promise<number> {
  const status = await read('/v1/status')
  if (status.placement === 'ring') {
    const ring = await read('/v1/ring')
    const self = ring.members.find((member: { self: boolean }) => member.self)
    return self === undefined ? 0 : self.homes / ring.partitions
  }
  const { peers } = await read('/v1/peers')
  return Math.min(1, status.quorum.n / (peers.length + 1))
}
