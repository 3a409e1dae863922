// A script in front of workflows under the rules of 0.4.0, whose bundler turns each async function into a plain one (../workflows/marked/marks.ts).
// Libraries test whether a function is async to choose between awaiting it and passing it a callback. So such a function gets the prototype of async
// functions back when code first tests it.

const { getPrototypeOf, setPrototypeOf, defineProperty } = Object
const plain = Function.prototype
const { toString: sourceOf, [Symbol.hasInstance]: hasInstance } = plain
const ofAsync = getPrototypeOf(async () => {})

/** An arrow function, or a function or method, whose whole body is the mark. */
const MARKED = /^(?:\([\w,]*\.\.\.__halley_\d*\)=>|(?:\[.*?\]|[^(]*)\([\w,]*\)\{return )__halley\.call\(/

/** @param {unknown} value */
const restored = (value) =>
  typeof value === 'function' && getPrototypeOf(value) === plain && MARKED.test(sourceOf.call(value))
    ? setPrototypeOf(value, ofAsync)
    : value

for (const key of ['constructor', Symbol.toStringTag]) {
  const usual = Reflect.get(plain, key)
  defineProperty(plain, key, {
    configurable: true,
    get() {
      return getPrototypeOf(restored(this)) === ofAsync ? ofAsync[key] : usual
    },
    set(value) {
      defineProperty(this, key, { value, writable: true, enumerable: true, configurable: true })
    }
  })
}
defineProperty(ofAsync.constructor, Symbol.hasInstance, {
  /** @param {unknown} value */
  value(value) {
    return hasInstance.call(this, restored(value))
  }
})
Object.getPrototypeOf = (value) => getPrototypeOf(typeof value === 'function' ? restored(value) : value)
