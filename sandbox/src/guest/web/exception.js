// `DOMException`, as Web IDL defines it. The later scripts throw it through `failure`, and scope.js
// makes it a global.
import { share } from '../host.js'

/**
 * The legacy numeric codes, in order from 1. Each has the name of its constant and, unless it is
 * obsolete, the name of its exception.
 */
const CODES = [
  ['INDEX_SIZE_ERR', 'IndexSizeError'],
  ['DOMSTRING_SIZE_ERR'],
  ['HIERARCHY_REQUEST_ERR', 'HierarchyRequestError'],
  ['WRONG_DOCUMENT_ERR', 'WrongDocumentError'],
  ['INVALID_CHARACTER_ERR', 'InvalidCharacterError'],
  ['NO_DATA_ALLOWED_ERR'],
  ['NO_MODIFICATION_ALLOWED_ERR', 'NoModificationAllowedError'],
  ['NOT_FOUND_ERR', 'NotFoundError'],
  ['NOT_SUPPORTED_ERR', 'NotSupportedError'],
  ['INUSE_ATTRIBUTE_ERR', 'InUseAttributeError'],
  ['INVALID_STATE_ERR', 'InvalidStateError'],
  ['SYNTAX_ERR', 'SyntaxError'],
  ['INVALID_MODIFICATION_ERR', 'InvalidModificationError'],
  ['NAMESPACE_ERR', 'NamespaceError'],
  ['INVALID_ACCESS_ERR', 'InvalidAccessError'],
  ['VALIDATION_ERR'],
  ['TYPE_MISMATCH_ERR', 'TypeMismatchError'],
  ['SECURITY_ERR', 'SecurityError'],
  ['NETWORK_ERR', 'NetworkError'],
  ['ABORT_ERR', 'AbortError'],
  ['URL_MISMATCH_ERR', 'URLMismatchError'],
  ['QUOTA_EXCEEDED_ERR', 'QuotaExceededError'],
  ['TIMEOUT_ERR', 'TimeoutError'],
  ['INVALID_NODE_TYPE_ERR', 'InvalidNodeTypeError'],
  ['DATA_CLONE_ERR', 'DataCloneError']
]
const NAMES = CODES.map(([, name]) => name)
const ATTRIBUTES = /** @type {const} */ (['name', 'message', 'code'])

/** @type {WeakMap<object, { name: string, message: string, code: number }>} */
const attributes = new WeakMap()

/** @param {object} exception */
const attributesOf = (exception) => {
  const found = attributes.get(exception)
  if (found === undefined) throw new TypeError('this is not a DOMException')
  return found
}

/**
 * The standard's attributes are read-only, but stored code assigns to those of caught errors, and
 * of its own subclasses.
 * @template {object} Exception
 * @param {Exception} exception
 * @param {readonly (typeof ATTRIBUTES)[number][]} names
 */
const makeWritable = (exception, names) => {
  for (const name of names)
    Object.defineProperty(exception, name, {
      value: attributesOf(exception)[name],
      writable: true,
      configurable: true
    })
  return exception
}

class DOMException {
  /**
   * @param {string | { name?: string, cause?: unknown }} options the name, or an object as in
   *   Node.js
   */
  constructor(message = '', options = 'Error') {
    const hasOptions = typeof options === 'object' && options !== null
    const name = `${hasOptions ? (options.name ?? 'Error') : options}`
    // Only the instances inherit from Error, so the class cannot extend it.
    /** @type {DOMException} */
    const exception = Reflect.construct(
      /** @type {Function} */ (Error),
      hasOptions ? [undefined, options] : [],
      new.target
    )
    attributes.set(exception, { name, message: `${message}`, code: NAMES.indexOf(name) + 1 })
    // A subclass keeps the accessors that it defines itself.
    const { prototype } = new.target
    const inherited = ATTRIBUTES.filter((attribute) => !Object.hasOwn(prototype, attribute))
    // biome-ignore lint/correctness/noConstructorReturn: the instance has to be a native error
    return makeWritable(exception, inherited)
  }
  get name() {
    return attributesOf(this).name
  }
  get message() {
    return attributesOf(this).message
  }
  get code() {
    return attributesOf(this).code
  }
}

const { prototype } = DOMException
Object.setPrototypeOf(prototype, Error.prototype)
Object.defineProperty(prototype, Symbol.toStringTag, { value: 'DOMException', configurable: true })
for (const name of ATTRIBUTES) Object.defineProperty(prototype, name, { enumerable: true })
for (const [index, [constant]] of CODES.entries())
  for (const owner of [DOMException, prototype])
    Object.defineProperty(owner, constant, { value: index + 1, enumerable: true })

share({
  DOMException,
  failure: (name, message) => makeWritable(new DOMException(message, name), ATTRIBUTES)
})

export default {}
