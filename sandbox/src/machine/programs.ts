// LRU cache of programs: the code of objects, loaded into a snapshot of the interpreter's heap
// (program.ts). Load errors are cached too, because parsing invalid code can use up the whole load
// budget.
import { LruMap } from '@halley/basics'
import { type Limits, SANDBOX_LIMITS } from '../limits.ts'
import { formatNumber } from './exhaustion.ts'
import type { Images } from './image.ts'
import type { Interpreter } from './interpreter.ts'
import { InvocationFailure, type MachineRequest } from './outcome.ts'
import { fitsLimits, loadProgram, type Program } from './program.ts'

export class Programs {
  readonly #interpreter: Interpreter
  readonly #images: Images
  readonly #max: number
  readonly #evicted: (program: Program) => void
  // By the code's hash. `#keep` bounds their bytes.
  readonly #programs = new LruMap<string, Program>(Number.POSITIVE_INFINITY)
  // The result of loading, keyed by the code's hash and the limits.
  readonly #loadResults = new LruMap<string, InvocationFailure | 'loaded'>(SANDBOX_LIMITS.attempts)
  /** Bytes of all images that are kept. */
  bytes = 0
  /** The number of loads, including failed ones. */
  loads = 0

  /**
   * @param max the cache's size in bytes; the program in use stays even if it alone exceeds that
   * @param evicted called with each evicted program
   */
  constructor(
    interpreter: Interpreter,
    images: Images,
    max: number,
    evicted: (program: Program) => void
  ) {
    this.#interpreter = interpreter
    this.#images = images
    this.#max = max
    this.#evicted = evicted
  }

  /**
   * The request's program; loaded on a cache miss.
   * @throws InvocationFailure CODE_INVALID, or an exceeded limit of loading
   */
  get({ hash, code, limits }: MachineRequest): Program {
    const known = this.#programs.peek(hash)
    checkSource(known?.sourceBytes ?? Buffer.byteLength(code), limits)
    if (known === undefined || !fitsLimits(known, limits))
      this.#load(hash, code, limits, known !== undefined)
    return this.#programs.get(hash)!
  }

  // Loads under exactly these limits, even if the code was loaded under others before, so the
  // result is independent of earlier requests. With `isKept`, the program is cached already, and
  // the load only checks that it fits these limits.
  #load(hash: string, code: string, limits: Limits, isKept: boolean): void {
    const key = `${hash} ${limits.loadInstructions} ${limits.loadSteps} ${limits.loadMemoryBytes} ${limits.stackBytes}`
    const result = this.#loadResults.peek(key)
    if (result instanceof InvocationFailure) throw result
    if (result === 'loaded' && isKept) return
    this.loads++
    try {
      const program = loadProgram(this.#interpreter, this.#images, code, limits)
      if (isKept) this.#loadResults.set(key, 'loaded')
      else this.#keep(hash, program)
    } catch (error) {
      if (error instanceof InvocationFailure) this.#loadResults.set(key, error)
      throw error
    }
  }

  #keep(hash: string, program: Program): void {
    this.#programs.set(hash, program)
    this.bytes += program.bytes
    while (this.bytes > this.#max && this.#programs.size > 1) {
      const [, oldest] = this.#programs.shift()!
      this.bytes -= oldest.bytes
      this.#evicted(oldest)
    }
  }
}

function checkSource(used: number, { sourceBytes: allowed }: Limits): void {
  if (used <= allowed) return
  const message = `the code takes ${formatNumber(used)} of ${formatNumber(allowed)} bytes`
  throw new InvocationFailure({
    code: 'CODE_INVALID',
    message,
    limit: 'sourceBytes',
    used,
    allowed
  })
}
