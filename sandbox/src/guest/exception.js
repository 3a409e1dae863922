// `DOMException`, as Web IDL defines it. The later scripts throw it through `failure`, and scope.js makes it a global.
'use strict'
;(services) => {
  /** The legacy codes, from 1 on: the constant of each, and the name of its exception, if that is still in use. */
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
  const ATTRIBUTES = ['name', 'message', 'code']

  const attributes = new WeakMap()

  const attributesOf = (exception) => {
    if (!attributes.has(exception)) throw new TypeError('this is not a DOMException')
    return attributes.get(exception)
  }

  const hide = (object, name, value) =>
    Object.defineProperty(object, name, { value, writable: true, configurable: true })

  /** The standard's attributes are read-only, but programs for earlier releases assign to those of caught errors and of their subclasses. */
  const makeWritable = (exception, names) => {
    for (const name of names) hide(exception, name, attributes.get(exception)[name])
    return exception
  }

  class DOMException {
    /** As in Node.js, the second argument may also be `{ name, cause }`. */
    constructor(message = '', options = 'Error') {
      const hasOptions = typeof options === 'object' && options !== null
      const name = `${hasOptions ? (options.name ?? 'Error') : options}`
      // Only the instances inherit from Error, so the class cannot extend it.
      const exception = Reflect.construct(Error, hasOptions ? [undefined, options] : [], new.target)
      attributes.set(exception, { name, message: `${message}`, code: NAMES.indexOf(name) + 1 })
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

  services.DOMException = DOMException
  services.failure = (name, message) => makeWritable(new DOMException(message, name), ATTRIBUTES)
  return {}
}
