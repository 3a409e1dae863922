// The globals of Node.js that the cores and the sandbox use, in the browser. bin/build.js puts them where a module uses their names.
export { Buffer } from './buffer.ts'

/** A timeout would wait for at least four milliseconds. */
export function setImmediate(callback: () => void): void {
  const { port1, port2 } = new MessageChannel()
  port1.addEventListener('message', () => {
    port1.close()
    callback()
  })
  port1.start()
  port2.postMessage(null)
}
