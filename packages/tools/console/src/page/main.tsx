// The console's entry point: the menu of sections, and the token prompt if the node requires a
// token.
import { render } from 'preact'
import { useState } from 'preact/hooks'
import { ActAs } from './acting.tsx'
import { findAccess, hasToken, may, read, setToken } from './api.ts'
import { Code } from './code.tsx'
import { Button, Form, ignoreDoubleClicks, Submit } from './controls.tsx'
import { Dialogs } from './dialogs.tsx'
import { keepFocusWithin } from './focus.ts'
import { FIXED, linkTo, useLoaded, useRoute, useStaleSince } from './hooks.ts'
import { bareKey } from './keys.ts'
import { Metrics } from './metrics.tsx'
import { Network } from './network.tsx'
import { Objects } from './objects.tsx'
import { Problem } from './parts.tsx'
import { Play } from './play.tsx'
import { printable, shortId } from './text.ts'
import { Tracker } from './tracker.tsx'
import 'uplot/dist/uPlot.min.css'
import './style.css'

/**
 * In the order of the menu, with the right that each needs. The console opens on the first that the
 * user may see.
 */
const SECTIONS = {
  network: { title: 'Network', right: 'monitor', View: Network },
  objects: { title: 'Objects', right: 'read', View: Objects },
  code: { title: 'Code', right: 'none', View: Code },
  figures: { title: 'Metrics', right: 'monitor', View: Metrics },
  tracker: { title: 'Tracker', right: 'monitor', View: Tracker },
  play: { title: 'Play', right: 'none', View: Play }
} as const

/** How often the page asks whether its node is there, and how long it waits for the answer. */
const HEARTBEAT_MS = 5_000
const HEARTBEAT_TIMEOUT_MS = 8_000

function Console() {
  const [section, chosen, className] = useRoute()
  const { value: access, error, reload } = useLoaded(findAccess, [], undefined, FIXED)
  const staleSince = useStaleSince()
  const node = useLoaded(() => read('/healthz', HEARTBEAT_TIMEOUT_MS), [], HEARTBEAT_MS)
  const isSilent = node.error !== undefined
  const mayMonitor = access !== undefined && may(access, 'monitor')
  const tracker = useLoaded(
    async () => mayMonitor && (await read('/v1/tracker')).running,
    [mayMonitor],
    undefined,
    FIXED
  )
  // Only a node that runs a tracker can fail to answer `/v1/tracker`. The Tracker section then
  // shows the error.
  const isTracker = tracker.value === true || (tracker.error !== undefined && section === 'tracker')
  if (access === undefined)
    return (
      <main>
        <Problem error={error ?? node.error} />
      </main>
    )
  if (access.right === undefined) return <TokenForm reload={reload} />
  const shown = Object.entries(SECTIONS).filter(
    ([name, { right }]) => may(access, right) && (name !== 'tracker' || isTracker)
  )
  const [name, { title, View }] =
    shown.find(([name]) => name === section) ?? (shown[0] as (typeof shown)[number])
  const forgetToken = () => {
    setToken(undefined)
    void reload()
  }
  document.title = `${name === section && chosen !== '' ? printable(bareKey(chosen)) : printable(className ?? title)} · Halley`
  return (
    <>
      <header class="top">
        <a class="brand" href="#network">
          Halley
        </a>
        <nav aria-label="Sections">
          {shown.map(([one, { title }]) => (
            <a key={one} href={linkTo(one)} aria-current={one === name ? 'page' : undefined}>
              {title}
            </a>
          ))}
        </nav>
        <NodeState id={node.value?.id} isSilent={isSilent} />
        <ActAs />
        {hasToken() && <Button onClick={forgetToken}>Forget the token</Button>}
      </header>
      {staleSince !== undefined && (
        <p class="problem out-of-date" role="alert">
          {isSilent ? 'The node is not responding, so this page is' : 'Part of this page is'} out of
          date. Last update: {new Date(staleSince).toLocaleTimeString()}.
        </p>
      )}
      <main class={staleSince === undefined ? undefined : 'stale'}>
        <View access={access} chosen={name === section ? chosen : ''} className={className} />
      </main>
      <Dialogs />
    </>
  )
}

/** Whether the node that serves the page still answers. */
function NodeState({
  id = '',
  isSilent
}: {
  readonly id: string | undefined
  readonly isSilent: boolean
}) {
  return (
    <span class={isSilent ? 'state down' : 'state'} role="status" title={id}>
      {isSilent ? 'The node is not responding' : shortId(id)}
    </span>
  )
}

function TokenForm({ reload }: { readonly reload: () => Promise<void> }) {
  const [isWrong, setWrong] = useState(hasToken())
  return (
    <main class="token">
      <h1>Halley</h1>
      <Form
        class="card stack"
        onSubmit={(form) => {
          setToken(String(form.get('token')).trim())
          // If the node accepts the token, the reload removes this form.
          setWrong(true)
          void reload()
        }}
      >
        <label>
          This node requires an access token
          <input name="token" type="password" required autocomplete="off" />
        </label>
        {isWrong && (
          <p class="bad" role="alert">
            The node does not recognize this token.
          </p>
        )}
        <Submit>Continue</Submit>
        <p class="quiet">
          Tokens are listed in the node’s <code>--tokens</code> file. A token with the scope
          “operate” gives access to the whole console. The console forgets the token when you close
          this tab.
        </p>
      </Form>
    </main>
  )
}

const root = document.getElementById('console') as HTMLElement
keepFocusWithin(root)
ignoreDoubleClicks()
render(<Console />, root)
