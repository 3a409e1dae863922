// The console's Play section: a simulated network that the user can partition and crash. Its nodes
// run the real code, in a web worker (worker/world.ts).
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import type { PlayAnswer, PlayRequest, World } from '../worker/messages.ts'
import { acting } from './acting.tsx'
import { IN_PLAY } from './advice.ts'
import type { ApiError, Json } from './api.ts'
import { Button, Field, OrderedBox } from './controls.tsx'
import { dataOf, inline } from './data.ts'
import { askToReplaceDraft } from './dialogs.tsx'
import { useDraft } from './drafts.ts'
import { Editor } from './editor.tsx'
import { Card, Problem } from './parts.tsx'
import { duration, printable } from './text.ts'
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

const NOT_CREATED = 'The object was not created. Correct its code below, and start over.'

interface HistoryEntry {
  readonly ms: number
  readonly step: Step
  readonly answer: PlayAnswer
}

export function Play() {
  const [world, setWorld] = useState<World>()
  const [happened, setHappened] = useState<readonly HistoryEntry[]>([])
  const [busy, setBusy] = useState(false)
  const [fault, setFault] = useState<PlayAnswer['error']>()
  /** Why the object could not be created. */
  const [codeError, setCodeError] = useState<PlayAnswer['error']>()
  const [{ code, value, puts }, change] = useDraft('play', {
    code: OBJECT,
    value: putOf(0),
    puts: 0
  })
  // Counts the clicks on “Restore the example”. It is the editor's `version`, so each replaces the
  // text.
  const [restores, setRestores] = useState(0)
  const workerClient = useRef<WorkerClient<Step, PlayAnswer>>(undefined)

  /**
   * Has the worker take one step, and shows the result. Resolves to false if no further step makes
   * sense.
   */
  const take = useCallback(async (step: Step): Promise<boolean> => {
    const answer = await workerClient.current?.ask({ ...step, ...acting() }, ({ world }) =>
      setWorld(world)
    )
    if (answer === undefined) return false
    setWorld(answer.world)
    // The worker itself has failed.
    if (answer.world === undefined) {
      setFault(answer.error)
      return false
    }
    if (step.do !== 'begin') {
      setHappened((before) => [{ ms: answer.world.ms, step, answer }, ...before])
      return true
    }
    setHappened([])
    setCodeError(answer.error)
    return answer.error === undefined
  }, [])
  const act = async (...steps: readonly Step[]) => {
    setBusy(true)
    for (const [at, step] of steps.entries()) {
      if (at > 0) await new Promise((resolve) => setTimeout(resolve, READING_MS))
      if (!(await take(step))) break
    }
    setBusy(false)
  }
  useEffect(() => {
    const made = new WorkerClient<Step, PlayAnswer>(WORLD)
    workerClient.current = made
    void take({ do: 'begin', code })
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
          <Problem error={fault as ApiError} advice={IN_PLAY} />
        )}
      </>
    )
  // Unless the user has edited the value, each put prepares the next word.
  const put = (node: string) => {
    void act({ do: 'put', node, value })
    if (value === putOf(puts)) change({ value: putOf(puts + 1), puts: puts + 1 })
  }
  const restore = () => {
    change({ code: OBJECT })
    setRestores(restores + 1)
    void act({ ...begin, code: OBJECT })
  }
  const [last] = happened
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
        This page runs five nodes in your browser, with Halley’s real code on a simulated network.
        Split the network or kill a node, and watch how the copies of an object converge afterwards.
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
        <Field label="Value to put" isInline value={value} onText={(value) => change({ value })} />
      </div>
      {codeError === undefined ? (
        <Alike world={world} />
      ) : (
        <Problem
          error={codeError as ApiError}
          advice={{ ...IN_PLAY, [codeError.code]: NOT_CREATED }}
        />
      )}
      <div class={world.isSplit ? 'world split-world' : 'world'}>
        {[true, false].map((isCutOff) => (
          <div key={String(isCutOff)} class="side">
            {world.nodes
              .filter((node) => node.isCutOff === isCutOff)
              .map((node) => (
                <NodeCard
                  key={node.id}
                  node={node}
                  answer={last?.step.node === node.id ? last.answer : undefined}
                  busy={busy}
                  put={put}
                  act={act}
                />
              ))}
          </div>
        ))}
      </div>
      <div class="columns even">
        <Card title="What happened" aside={<small>after {duration(world.ms)}</small>}>
          <ol class="log" aria-live="polite">
            {happened.map(({ ms, step, answer }, at) => (
              <li key={happened.length - at} class={answer.error ? 'failed' : ''}>
                <time>{duration(ms)}</time> {describeStep(step)}
                {answer.error !== undefined && `: ${answer.error.code}`}
                {answer.result !== undefined && <code> {inline(dataOf(answer.result))}</code>}
              </li>
            ))}
          </ol>
        </Card>
        <Card title="The object" aside={stepButton('Start over with this code', begin)}>
          {codeError !== undefined && <p class="problem">{printable(codeError.message)}</p>}
          <Editor
            text={code}
            version={restores}
            label="Code of the simulated object"
            onChange={(code) => change({ code })}
          />
          {code !== OBJECT && (
            <p>
              <Button disabled={busy} onClick={() => askToReplaceDraft('the example', restore)}>
                Restore the example
              </Button>
            </p>
          )}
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

/** The banner that says whether the copies agree. */
function Alike({ world }: { readonly world: World }) {
  const { sentence, isGood = false } = verdictOn(world)
  return (
    <p class={isGood ? 'sentence health good' : 'sentence health'} role="status">
      {sentence}
    </p>
  )
}

function verdictOn({ nodes }: World): { sentence: string; isGood?: true } {
  const copies = nodes
    .filter(({ isUp, versions }) => isUp && versions.length > 0)
    .map(({ versions }) => versions)
  const [first] = copies
  if (first === undefined) return { sentence: 'No running node has a copy.' }
  if (new Set(copies.map((copy) => JSON.stringify(copy))).size > 1)
    return { sentence: 'The copies differ.' }
  if (first.length > 1) return { sentence: `Each copy has ${first.length} concurrent versions.` }
  return { sentence: 'All copies are identical.', isGood: true }
}

function NodeCard(props: {
  readonly node: World['nodes'][number]
  /** The answer to the last step, if that was a request to this node. */
  readonly answer: PlayAnswer | undefined
  readonly busy: boolean
  readonly put: (node: string) => void
  readonly act: (step: Step) => void
}) {
  const { node, answer, busy, put, act } = props
  const { id, isUp, versions, hasUncommitted } = node
  const outcome = useRef<HTMLDivElement>(null)
  const isAnswered = answer?.error !== undefined || answer?.result !== undefined
  useEffect(() => {
    // The answer is scrolled into view only if the focus is in this card. So the page does not jump
    // while “Show me” moves from node to node.
    if (outcome.current?.parentElement?.contains(document.activeElement))
      outcome.current.scrollIntoView({ block: 'nearest' })
  }, [answer])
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
      {versions.length === 0 && (
        <p class="quiet">This node has no copy, so it forwards requests.</p>
      )}
      {versions.map(({ version, state }: { version: string; state: Json }) => (
        <Value key={version} value={state} />
      ))}
      {hasUncommitted && (
        <p class="quiet">This leader has logged a change that it cannot commit.</p>
      )}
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
      {isAnswered && (
        <div class="outcome" ref={outcome}>
          <Problem error={answer?.error as ApiError | undefined} advice={IN_PLAY} />
          {answer?.result !== undefined && (
            <>
              <p class="quiet">The client got:</p>
              <Value value={answer.result} />
            </>
          )}
        </div>
      )}
    </section>
  )
}
