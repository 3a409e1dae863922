// Inserts "marks" into the code of a workflow under the rules of 0.4.0. A mark is a call that tells the engine what waits for what, and which code is
// cleanup, so that a cancellation can stop new work and let cleanup finish. sandbox/src/guest/workflows/marked/frames.js says what each mark does. This
// folder is frozen, because deployed workflows depend on its heuristics.
//
//   async function pay(id) {         function pay(_) { return call(1, true, arguments, async (frame, id) => {
//     try { await charge(id) }         try { await frame.wait(charge(id)) }
//     finally { await release() }      finally { frame.begin(); try { await frame.wait(release()) } finally { frame.end() } }
//   }                                }) }
//
// Packages get only the marks of functions and awaits, so their own handlers, such as the retries of an SDK, are never cleanup.
//
// Cleanup is code that may still begin steps after a cancellation. The other terms, with the marks that report them:
//
//   frame     one call of an async function. Most marks are its methods
//   site      the number of a marked function or callback, by which a frame recognises recursion
//   handler   a `catch` or `finally`, as a block or as a callback. It is cleanup (`begin`, `end`)
//   told      a frame that has caught the cancellation is told, and its further code is cleanup too (`caught`)
//   retry     a handler's call of its own function. That is new work, and so is the next round of a loop (`retry`, `loop`, `round`)
//   pause     a handler's backoff in front of a retry. A cancellation may end it early (`pause`)
//   machine   a loop that chooses its steps by a variable, its state, as in `while (…) try { await steps[state]() } catch { state = 'refund' }`
//   turn      a `catch` block that sets that state (`turn`)
//   branch    a statement that depends on the state. It is cleanup if only an error has led to that state (`branch`)
//
// No node is rewritten. `#wrap` notes a text for each side of a node, and `markAll` inserts them when it gets there. The first wrapper is the outermost.

import type { CallExpression, Function as FunctionNode, Loop, Node, TryStatement } from '@babel/types'
import { type Edit, edited } from '../../bundle/edits.ts'
import { impliedName } from '../../bundle/names.ts'
import { sectionsOf } from '../../bundle/sections.ts'
import { declaredIn } from '../../syntax/scopes.ts'
import { childrenOf, isFunction, keyOf, parseOutput } from '../../syntax/tree.ts'
import { RUN } from '../compile.ts'
import {
  awaits,
  continuesAfterCatch,
  ignoresErrors,
  isInert,
  onlyWaits,
  partsOf,
  testsOutcome
} from './effects.ts'
import { isWait, leaves, machineOf, type Named, pausesIn, retriesIn } from './repeats.ts'

const MARKS = '__halley'
const FRAME = '__frame'
const THREW = `catch(__error){throw ${FRAME}.threw(__error)}`

/** Defines the marks at the top of a bundle. Under other rules, and on a node of 0.3.0, they do nothing, and add no promise job. */
export const MARKS_BANNER =
  `var ${MARKS}=${RUN}.marks??((same,frame={})=>{` +
  'for(const name of"wait follow each begin end pause threw caught attempt passed loop round turn branch giveUp exit".split(" "))frame[name]=same;' +
  'return{call:(site,hasCode,args,body)=>body(frame,...args),frame:()=>frame,promise:(executor)=>new Promise(executor),callback:same,retry:(call)=>call()}' +
  '})((value)=>value);'

/** Where a node stands, within its nearest function. */
interface Place {
  readonly parent: Node
  /** Whether the node is in the author's files, and not in a package. */
  readonly isOwn: boolean
  /** The nearest function, if it is marked, and so has a `__frame`. */
  readonly marked?: FunctionNode | undefined
  /** The nearest function, marked or not. */
  readonly named?: Named | undefined
  /** In any part of a `try` statement. Such an `await` may have to clean up even if it has lost a race. */
  readonly isInTry?: boolean
  /** In the block of a `try` whose `catch` handles errors. */
  readonly isGuarded?: boolean
  readonly isInLoop?: boolean
}

const LOOP = /^(?:For|ForIn|ForOf|While|DoWhile)Statement$/

/** @param code ends with its source map */
export function withMarks(code: string, isOwn: (source: string) => boolean): string {
  const program = parseOutput(code)
  const marker = new Marker(code, !declaredIn(program).has('Promise'))
  for (const { source, statement } of sectionsOf(code, program))
    marker.markAll(statement, { parent: program, isOwn: isOwn(source) })
  return edited(code, marker.edits)
}

class Marker {
  readonly edits: Edit[] = []
  readonly #code: string
  readonly #hasNativePromise: boolean
  /** The texts around the nodes that are still to be visited, the outermost first. */
  readonly #wrappers = new Map<Node, [before: string, after: string][]>()
  readonly #retries = new Set<Node>()
  /** Numbers the marked places in the author's code. The functions of packages all have the site 0. */
  #sites = 0

  constructor(code: string, hasNativePromise: boolean) {
    this.#code = code
    this.#hasNativePromise = hasNativePromise
  }

  /** The walk does not recurse, because libraries have very deep expressions. */
  markAll(root: Node, place: Place): void {
    // An Edit on the stack is the closing text of a wrapper. It is taken once the children of its node have been visited.
    const waiting: ([Node, Place] | Edit)[] = [[root, place]]
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      if (!Array.isArray(next)) {
        this.edits.push(next)
        continue
      }
      const [node, outer] = next
      const within = this.#mark(node, outer)
      for (const [before, after] of this.#wrappers.get(node) ?? []) {
        this.#insert(node.start, before)
        waiting.push({ at: node.end ?? 0, text: after })
      }
      this.#replace(node, outer)
      for (const child of childrenOf(node).reverse())
        waiting.push([child, { ...outer, parent: node, ...within?.(child) }])
    }
  }

  #wrap(node: Node, before: string, after: string): void {
    this.#wrappers.set(node, [...(this.#wrappers.get(node) ?? []), [before, after]])
  }

  #insert(at: number | null | undefined, text: string, removed = 0): void {
    this.edits.push({ at: at ?? 0, text, removed, isHidden: text.includes(`${MARKS}.call(`) })
  }

  /** Wraps the node or its parts. Returns how the places of its children differ. */
  #mark(node: Node, place: Place): ((child: Node) => Partial<Place>) | undefined {
    if (isFunction(node)) return this.#markFunction(node, place)
    const { parent, isOwn, marked, isInTry = false, isGuarded } = place
    if (this.#retries.has(node)) this.#wrap(node, `${MARKS}.retry(()=>`, ')')
    if (isOwn && node.type === 'CallExpression') this.#markCallbacks(node, place)
    if (marked === undefined) return undefined
    if (node.type === 'AwaitExpression') {
      // `use` decides what this frame is told if the awaited function has swallowed the cancellation (IGNORED_BY_USE in frames.js).
      // 0: the value is used, as in `ok = await f()`. 1: it is not, as in `await f()`. 2: it is not, and a `catch` guards the `await`.
      const use = parent.type === 'ExpressionStatement' ? (isGuarded ? 2 : 1) : 0
      this.#wrap(node.argument, ` ${FRAME}.wait((`, `),${use},${isInTry})`)
    }
    // A frame also waits for a promise that it returns (`follow`), and for each item of a `for await` (`each`).
    if (node.type === 'ReturnStatement' && node.argument && !marked.generator)
      this.#wrap(node.argument, ` ${FRAME}.follow((`, '))')
    if (node.type === 'ForOfStatement' && node.await)
      this.#wrap(node.right, ` ${FRAME}.each((`, `),${isInTry})`)
    if (!isOwn) return undefined
    if (node.type === 'TryStatement') return this.#markTry(node, place)
    this.#markLoop(node, parent)
    return LOOP.test(node.type) ? () => ({ isInLoop: true }) : undefined
  }

  /**
   * Gives an async function a frame. The engine has to tie the frame to the function's promise, which only a caller gets. So the function becomes a
   * plain one, which has the engine call the original as an async arrow function. Without the prefixes of the names:
   *
   *   async function f(a, b = 1) {…}    function f(_0) { return call(site, hasCode, arguments, { f: async (frame, a, b = 1) => {…} }.f) }
   *   f = async (a) => x                f = (_0, ..._) => call(site, hasCode, [_0, ..._], { f: async (frame, a) => frame.follow(x) }.f)
   *   async function* f() {…}           async function* f() { const frame = halley.frame(site); … }
   *
   * `hasCode` is false if the function only waits, so that a sleep in it can be put aside when it loses a race.
   */
  #markFunction(node: FunctionNode, { parent, isOwn }: Place): (child: Node) => Partial<Place> {
    const { body, params } = node
    // An empty function stays async, because code finds the class of async functions by `(async () => {}).constructor`.
    const isEmpty = body.type === 'BlockStatement' && body.body.length === 0
    const marked = node.async && (isOwn ? !isEmpty : awaits(body)) ? node : undefined
    const id = 'id' in node ? node.id : undefined
    const name = ('key' in node ? keyOf(node) : (id?.name ?? impliedName(parent))) ?? ''
    // How the function would call itself in a retry.
    const path = id || parent.type === 'VariableDeclarator' ? name : `this.${name}`
    const inner = { marked, named: { path, node }, isInTry: false, isGuarded: false, isInLoop: false }
    // A method's computed key is evaluated outside of the method.
    const within = (child: Node) => ('key' in node && child === node.key ? {} : inner)
    if (marked === undefined) return within
    const site = isOwn ? ++this.#sites : 0
    if (node.generator) {
      this.#wrap(body, `{const ${FRAME}=${MARKS}.frame(${site});`, '}')
      return within
    }
    // The outer function keeps the `length`, which counts the parameters in front of the first default or rest.
    const counted = params.findIndex(({ type }) => type === 'AssignmentPattern' || type === 'RestElement')
    const names = params.slice(0, counted < 0 ? undefined : counted).map((_, at) => `${MARKS}${at}`)
    const call = `${MARKS}.call(${site},${!onlyWaits(node)},`
    const open = this.#code.indexOf('(', ('key' in node ? node.key : id)?.end ?? node.start ?? 0)
    // The inner function gets the name for stacks, by being a property of an object literal.
    const key = JSON.stringify(name)
    const [before, after] = [`{[${key}]:`, `}[${key}])`]
    if (node.type === 'ArrowFunctionExpression') {
      const all = [...names, `...${MARKS}_`]
      this.#wrap(node, `(${all})=>${call}[${all}],${before}`, after)
      if (body.type !== 'BlockStatement') this.#wrap(body, `${FRAME}.follow((`, '))')
    } else {
      this.#insert(open, `(${names}){return ${call}arguments,${before}async`)
      // `#replace` recognises the function by this `=>`, so it has to be the body's first wrapper.
      this.#wrap(body, '=>', `${after}}`)
    }
    this.#insert(open + 1, `${FRAME},`)
    return within
  }

  /** Replaces the first words of a node. That has to follow the texts that are inserted in front of it. */
  #replace(node: Node, { isOwn }: Place): void {
    const start = node.start ?? 0
    // If the body's first wrapper begins with `=>`, `#markFunction` has made it an async arrow function's. The function itself then loses its `async`.
    if (isFunction(node) && this.#wrappers.get(node.body)?.[0]?.[0] === '=>')
      this.#insert(this.#code.indexOf('async', start), '     ', 'async'.length)
    const isPromise = node.type === 'NewExpression' && this.#code.startsWith('new Promise(', start)
    if (isOwn && isPromise && this.#hasNativePromise && node.callee.type === 'Identifier')
      this.#insert(start, `${MARKS}.promise`, 'new Promise'.length)
  }

  /** Wraps each argument of `.then`, `.catch` and `.finally`, so that it runs in a frame of its own. */
  #markCallbacks({ callee, arguments: given }: CallExpression, place: Place): void {
    const isMethod = callee.type === 'MemberExpression' && !callee.computed
    const name = isMethod && callee.property.type === 'Identifier' ? callee.property.name : ''
    if (!['then', 'catch', 'finally'].includes(name)) return
    for (const [at, callback] of given.entries()) {
      if (callback.type === 'SpreadElement') return
      const isHandler = name !== 'then' || at > 0
      const hasNoEffects = isFunction(callback) && isInert(callback.body)
      const isPause =
        isHandler && isFunction(callback) && this.#markRetries(callback.body, place, callback.async)
      this.#wrap(
        callback,
        `${MARKS}.callback((`,
        `),${++this.#sites},${isHandler},${hasNoEffects},${isPause})`
      )
    }
  }

  /** Marks the retries of a handler, and the pauses in front of them. Returns whether all of it may be a pause. @param hasFrame whether it can use `__frame` */
  #markRetries(handler: Node, { named, isInLoop = false }: Place, hasFrame: boolean): boolean {
    const retries = retriesIn(handler, named)
    for (const retry of retries) this.#retries.add(retry)
    if (hasFrame)
      for (const pause of pausesIn(handler, retries, isInLoop)) this.#wrap(pause, `{${FRAME}.pause();`, '}')
    return isInLoop || retries.length > 0 || isWait(handler)
  }

  /**
   * Makes the handlers cleanup. If the block awaits, a cancellation may be what they catch, and the code after them may be cleanup too. All marks,
   * for `try { A } catch { B } if (!ok) C`, without the `try … finally` that ensures each `end`:
   *
   *   try { began = attempt(); failed = 0; try { A } catch (error) { throw threw(error) }; passed(began) }
   *   catch { caught(told); failed = 1; begin(); B; end() }
   *   begin(failed); if (!ok) C; end(failed)
   *
   * `threw` records whether an error has come from cleanup, or from new work.
   */
  #markTry(node: TryStatement, place: Place): (child: Node) => Partial<Place> {
    const { parent, isGuarded, isInLoop } = place
    const { block, handler, finalizer } = node
    const [mayBeCancelled, isIgnoring] = [awaits(block), ignoresErrors(node)]
    if (handler && mayBeCancelled) {
      // What the frame is told if this `catch` runs after a cancellation (TOLD in frames.js). 2, caught: the statement may leave a trace of the error.
      // 1, ignored: it leaves none, as in `try { await f() } catch {}`. 0, nothing: it leaves none, and is part of the work that an outer `catch` guards.
      const told = isIgnoring ? (isGuarded ? 0 : 1) : 2
      this.#wrap(handler.body, `{${FRAME}.caught(${told});`, '}')
    }
    if (handler && mayBeCancelled && continuesAfterCatch(node)) {
      // The code after the statement runs whether the block fails or not, like a `finally`. So it is cleanup if a cancellation comes between `attempt` and
      // `passed`, even though the block succeeds.
      if (!isGuarded && !isInLoop)
        this.#wrap(block, `{const __began=${FRAME}.attempt();`, `${FRAME}.passed(__began)}`)
      // An `if` that follows, such as `if (!paid) await refund()`, is cleanup if the `catch` block has run.
      const siblings = parent.type === 'BlockStatement' ? parent.body : []
      const next = siblings[siblings.indexOf(node) + 1]
      if (!isInLoop && testsOutcome(node, next)) {
        const failed = `__failed${++this.#sites}`
        this.#wrap(block, `{var ${failed}=0;`, '}')
        this.#wrap(handler.body, `{${failed}=1;`, '}')
        this.#markCleanup(next, failed)
      }
    }
    this.#wrap(block, '{try{', `}${THREW}}`)
    for (const cleanup of [handler?.body, finalizer]) if (cleanup) this.#markCleanup(cleanup)
    if (handler && mayBeCancelled) this.#markRetries(handler.body, place, true)
    if (finalizer) this.#markRetries(finalizer, { ...place, named: undefined }, true)
    // A block of the `catch` that leaves the loop, such as `if (++tries > 3) { await refund(); throw error }`, is no retry. `giveUp` keeps it cleanup.
    for (const part of handler && isInLoop && mayBeCancelled ? partsOf(handler.body) : [])
      if (leaves(part)) this.#markBranch(part, 'giveUp(__loop)')
    const isGuarding = Boolean(handler) && !isIgnoring
    return (child) => ({ isInTry: true, ...(child === block && isGuarding && { isGuarded: true }) })
  }

  /** @param count the name of a variable that is 1 if the node is cleanup, and otherwise 0. Without one, it always is */
  #markCleanup(node: Node, count = ''): void {
    this.#wrap(node, `{${FRAME}.begin(${count});try{`, `}${THREW}finally{${FRAME}.end(${count})}}`)
  }

  /** @param mark a call that changes whether the frame is cleanup. `exit` undoes that after the node */
  #markBranch(node: Node, mark: string): void {
    this.#wrap(node, `{const __outer=${FRAME}.${mark};try{`, `}finally{${FRAME}.exit(__outer)}}`)
  }

  /**
   * Marks a loop that awaits, and the turns and branches of a machine. Without the `try … finally` that ensures `round` and `exit`:
   *
   *   while (x) A    __loop = loop(); while (x) { A; round(__loop) }; exit(__loop)
   *
   * A label has to stay directly in front of its loop, so a loop with labels is wrapped at the outermost one.
   */
  #markLoop(node: Node, parent: Node): void {
    let loop = node
    while (loop.type === 'LabeledStatement') loop = loop.body
    if (parent.type === 'LabeledStatement' || !LOOP.test(loop.type) || !awaits(loop)) return
    this.#wrap(node, `{const __loop=${FRAME}.loop();try{`, `}finally{${FRAME}.exit(__loop)}}`)
    this.#wrap((loop as Loop).body, '{try{', `}finally{${FRAME}.round(__loop)}}`)
    const machine = machineOf(loop as Loop)
    if (machine === undefined) return
    // Inner loops hide the name `__loop`.
    const name = `__machine${++this.#sites}`
    this.#wrap(node, `{const ${name}=__loop;`, '}')
    for (const turn of machine.turns) this.#wrap(turn, `{${FRAME}.turn(${name});`, '}')
    // The mark reads the state with `?.`, so that it cannot throw.
    for (const branch of machine.branches)
      this.#markBranch(branch, `branch(${name},${machine.path.replaceAll('.', '?.')})`)
  }
}
