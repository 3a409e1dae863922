// LRU cache of programs: the code of objects, loaded into a snapshot of the interpreter's heap (program.ts). Load errors are cached too,
// because parsing invalid code can use up the whole load budget.
import { type Limits, SANDBOX_LIMITS } from '../limits.ts'
import { sourceTooLarge } from './failures.ts'
import type { Images } from './image.ts'
import type { Interpreter } from './interpreter.ts'
import { InvocationFailure, type MachineRequest } from './outcome.ts'
import { fitsLimits, loadProgram, type Program } from './program.ts'

export class Programs {
  readonly #interpreter: Interpreter
  readonly #images: Images
  readonly #max: number
  readonly #evicted: (program: Program) => void
  // By the code's hash, most recently used last.
  readonly #programs = new Map<string, Program>()
  // The result of loading, keyed by the code's hash and the limits. Undefined means success.
  readonly #loadResults = new Map<string, InvocationFailure | undefined>()
  // The most recently used entry. Repeated lookups of it skip reordering the map.
  #newest: Program | undefined
  #bytes = 0
  #loads = 0

  /**
   * @param max the cache's size in bytes; the program in use stays even if it alone exceeds that
   * @param evicted called with each evicted program
   */
  constructor(interpreter: Interpreter, images: Images, max: number, evicted: (program: Program) => void) {
    this.#interpreter = interpreter
    this.#images = images
    this.#max = max
    this.#evicted = evicted
  }

  /** Bytes of all images that are kept. */
  get bytes(): number {
    return this.#bytes
  }

  /** The number of loads, including failed ones. */
  get loads(): number {
    return this.#loads
  }

  /** The request's program; loaded on a cache miss. @throws InvocationFailure CODE_INVALID, or an exceeded limit of loading */
  get({ hash, code, limits }: MachineRequest): Program {
    const known = this.#programs.get(hash)
    if (known === undefined) {
      checkSource(Buffer.byteLength(code), limits)
      return this.#tryLoad(hash, code, limits)
    }
    checkSource(known.sourceBytes, limits)
    if (!fitsLimits(known, limits)) this.#tryLoad(hash, code, limits)
    if (known !== this.#newest) {
      this.#programs.delete(hash)
      this.#programs.set(hash, known)
      this.#newest = known
    }
    return known
  }

  // Loads under exactly these limits, even if the code was loaded under others before, so the result is independent of earlier requests.
  #tryLoad(hash: string, code: string, limits: Limits): Program {
    const key = `${hash} ${limits.loadInstructions} ${limits.loadSteps} ${limits.loadMemoryBytes} ${limits.stackBytes}`
    const failure = this.#loadResults.get(key)
    if (failure !== undefined) throw failure
    const known = this.#programs.get(hash)
    if (known !== undefined && this.#loadResults.has(key)) return known
    this.#loads++
    try {
      const program = loadProgram(this.#interpreter, this.#images, code, limits)
      if (known === undefined) this.#keep(hash, program)
      else this.#remember(key, undefined)
      return known ?? program
    } catch (error) {
      if (error instanceof InvocationFailure) this.#remember(key, error)
      throw error
    }
  }

  #keep(hash: string, program: Program): void {
    this.#programs.set(hash, program)
    this.#newest = program
    this.#bytes += program.image.bytes
    this.#evict(hash)
  }

  #remember(key: string, failure: InvocationFailure | undefined): void {
    this.#loadResults.set(key, failure)
    if (this.#loadResults.size <= SANDBOX_LIMITS.attempts) return
    this.#loadResults.delete(this.#loadResults.keys().next().value!)
  }

  #evict(current: string): void {
    for (const [hash, program] of this.#programs) {
      if (this.#bytes <= this.#max || hash === current) return
      this.#programs.delete(hash)
      this.#bytes -= program.image.bytes
      this.#evicted(program)
    }
  }
}

function checkSource(size: number, limits: Limits): void {
  if (size > limits.sourceBytes) throw new InvocationFailure(sourceTooLarge(size, limits))
}
