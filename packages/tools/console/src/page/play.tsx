// The console's Play section: a simulated network that the user can partition and crash. Its nodes run the real code, in a web worker
// (worker/world.ts).
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import type { PlayAnswer, PlayRequest, World } from '../worker/messages.ts'
import { acting } from './acting.tsx'
import type { ApiError, Json } from './api.ts'
import { Button, Field, OrderedBox } from './controls.tsx'
import { Editor } from './editor.tsx'
import { Card, Problem } from './parts.tsx'
import { duration, jsonText } from './text.ts'
import { Value } from './value.tsx'
import { WorkerClient } from './worker-client.ts'

const OBJECT = `// A list that everybody may add to, on both sides of a split network.
export default {
  words: [],
  onUpdate({ add }) {
    this.words.push(add)
    return this
  },
  onMerge(siblings) {
    const all = siblings.flatMap(({ state }) => state.words)
    return { words: [...new Set(all)].sort() }
  }
}`

const WORDS = ['apples', 'pears', 'plums', 'figs', 'dates', 'limes', 'kiwis']

const MINUTE = 60_000

type Step = Omit<PlayRequest, 'id'>

/** The steps that the “Show me” button plays. */
const STORY: readonly Step[] = [
  { do: 'put', node: 'n0', value: '{"add": "apples"}' },
  { do: 'split' },
  { do: 'put', node: 'n1', value: '{"add": "pears"}' },
  { do: 'put', node: 'n3', value: '{"add": "plums"}' },
  { do: 'kill', node: 'n4' },
  { do: 'heal' },
  { do: 'pass', ms: 3 * MINUTE },
  { do: 'restart', node: 'n4' },
  { do: 'pass', ms: 60 * MINUTE }
]

const ORDERED_STORY: readonly Step[] = [
  ...STORY.slice(0, 2),
  { do: 'put', node: 'n3', value: '{"add": "plums"}' },
  { do: 'put', node: 'n1', value: '{"add": "pears"}' },
  { do: 'heal' },
  { do: 'pass', ms: MINUTE },
  { do: 'get', node: 'n1' }
]

/** The pause between two steps, so that the user can read. */
const READING_MS = 1_400

interface HistoryEntry {
  readonly ms: number
  readonly text: string
  readonly answer: PlayAnswer
}

export function Play() {
  const [world, setWorld] = useState<World>()
  const [happened, setHappened] = useState<readonly HistoryEntry[]>([])
  const [busy, setBusy] = useState(false)
  const [fault, setFault] = useState<PlayAnswer['error']>()
  const [code, setCode] = useState(OBJECT)
  const [value, setValue] = useState(putOf(0))
  const puts = useRef(0)
  const workerClient = useRef<WorkerClient<Step, PlayAnswer>>(undefined)

  const take = useCallback(async (step: Step) => {
    const answer = await workerClient.current?.ask({ ...step, ...acting() }, ({ world }) => setWorld(world))
    if (answer === undefined) return
    setWorld(answer.world)
    // The worker itself has failed.
    if (answer.world === undefined) return setFault(answer.error)
    if (step.do === 'begin' && answer.error === undefined) setHappened([])
    else setHappened((before) => [{ ms: answer.world.ms, text: describeStep(step), answer }, ...before])
  }, [])
  const act = async (...steps: readonly Step[]) => {
    setBusy(true)
    for (const [at, step] of steps.entries()) {
      if (at > 0) await new Promise((resolve) => setTimeout(resolve, READING_MS))
      await take(step)
    }
    setBusy(false)
  }
  useEffect(() => {
    const made = new WorkerClient<Step, PlayAnswer>(WORLD)
    workerClient.current = made
    void take({ do: 'begin', code: OBJECT })
    return () => {
      workerClient.current = undefined
      made.end()
    }
  }, [take])

  if (world === undefined)
    return (
      <>
        <h1>Play</h1>
        {fault === undefined ? (
          <p class="empty">Starting five simulated nodes…</p>
        ) : (
          <Problem error={fault as ApiError} />
        )}
      </>
    )
  // Unless the user has edited the value, each put prepares the next word.
  const put = (node: string) => {
    void act({ do: 'put', node, value })
    if (value === putOf(puts.current)) setValue(putOf(++puts.current))
  }
  const error = happened[0]?.answer.error
  const { isOrdered } = world
  const begin: Step = { do: 'begin', code, ordered: isOrdered }
  const stepButton = (label: string, step: Step) => (
    <Button disabled={busy} onClick={() => act(step)}>
      {label}
    </Button>
  )
  return (
    <>
      <h1>Play</h1>
      <p class="lead">
        This page runs five nodes in your browser, with Halley’s real code on a simulated network. Split the
        network or kill a node, and watch how the copies of an object converge afterwards.
        {isOrdered &&
          ' An ordered object is served only where a majority of its copies can be reached. A leader that is cut off may log a change, but cannot commit it.'}
      </p>
      <div class="row controls">
        <Button
          class="primary"
          disabled={busy}
          onClick={() => void act(begin, ...(isOrdered ? ORDERED_STORY : STORY))}
        >
          Show me
        </Button>
        {world.isSplit
          ? stepButton('Heal the network', { do: 'heal' })
          : stepButton('Split the network', { do: 'split' })}
        {stepButton('Let a minute pass', { do: 'pass', ms: MINUTE })}
        {/* An hour of the groups' heartbeats would keep the page busy for too long. */}
        {!isOrdered && stepButton('Let an hour pass', { do: 'pass', ms: 60 * MINUTE })}
        <OrderedBox
          checked={isOrdered}
          disabled={busy}
          onChange={(ordered) => void act({ ...begin, ordered })}
        />
        <Field label="Value to put" isInline value={value} onText={setValue} />
      </div>
      <Alike world={world} />
      <div class={world.isSplit ? 'world split-world' : 'world'}>
        {[true, false].map((isCutOff) => (
          <div key={String(isCutOff)} class="side">
            {world.nodes
              .filter((node) => node.isCutOff === isCutOff)
              .map((node) => (
                <NodeCard key={node.id} node={node} busy={busy} put={put} act={act} />
              ))}
          </div>
        ))}
      </div>
      <div class="columns even">
        <Card title="What happened" aside={<small>after {duration(world.ms)}</small>}>
          <Problem error={error as ApiError | undefined} />
          <ol class="log" aria-live="polite">
            {happened.map(({ ms, text, answer }, at) => (
              <li key={happened.length - at} class={answer.error ? 'failed' : ''}>
                <time>{duration(ms)}</time> {text}
                {answer.error !== undefined && `: ${answer.error.code}`}
                {answer.result !== undefined && <code> {jsonText(answer.result)}</code>}
              </li>
            ))}
          </ol>
        </Card>
        <Card title="The object" aside={stepButton('Start over with this code', begin)}>
          <Editor text={code} label="Code of the simulated object" onChange={setCode} />
        </Card>
      </div>
    </>
  )
}

function putOf(count: number): string {
  return JSON.stringify({ add: WORDS[count % WORDS.length] })
}

function describeStep({ do: what, node, value, ms = 0 }: Step): string {
  return {
    begin: 'a new network starts',
    put: `put ${value} through ${node}`,
    get: `get through ${node}`,
    split: 'the network splits',
    heal: 'the network heals',
    kill: `${node} dies`,
    restart: `${node} restarts`,
    pass: `${duration(ms)} later`
  }[what]
}

function Alike({ world }: { readonly world: World }) {
  const copies = world.nodes
    .filter(({ isUp, versions }) => isUp && versions.length > 0)
    .map(({ versions }) => JSON.stringify(versions))
  const isAlike = new Set(copies).size <= 1
  return (
    <p class={isAlike ? 'sentence health good' : 'sentence health'} role="status">
      {isAlike ? 'All copies are identical.' : 'The copies differ.'}
    </p>
  )
}

function NodeCard(props: {
  readonly node: World['nodes'][number]
  readonly busy: boolean
  readonly put: (node: string) => void
  readonly act: (step: Step) => void
}) {
  const { node, busy, put, act } = props
  const { id, isUp, versions } = node
  return (
    <section class={isUp ? 'card' : 'card dead'} aria-label={id}>
      <header>
        <h2>
          {id}
          {!isUp && ', down'}
        </h2>
        <Button disabled={busy} onClick={() => act({ do: isUp ? 'kill' : 'restart', node: id })}>
          {isUp ? 'Kill' : 'Start'}
        </Button>
      </header>
      {versions.length === 0 && <p class="quiet">This node has no copy, so it forwards requests.</p>}
      {versions.map(({ version, state }: { version: string; state: Json }) => (
        <Value key={version} value={state} />
      ))}
      {isUp && (
        <div class="row">
          <Button disabled={busy} onClick={() => put(id)}>
            Put
          </Button>
          <Button disabled={busy} onClick={() => act({ do: 'get', node: id })}>
            Get
          </Button>
        </div>
      )}
    </section>
  )
}
