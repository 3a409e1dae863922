// `atob` and `btoa` for code in the sandbox. The host converts (../../web/operations.ts).
import { failure, host } from '../host.js'

/**
 * @param {'atob' | 'btoa'} name
 * @param {unknown[]} data
 */
const convert = (name, data) => {
  if (data.length === 0) throw new TypeError(name + '() needs an argument')
  const result = host(name, `${data[0]}`.toWellFormed())
  if (result === null)
    throw failure(
      'InvalidCharacterError',
      name + (name === 'atob' ? '() got invalid base64' : '() takes only Latin-1 characters')
    )
  return result
}

/** @type {Record<string, (...data: unknown[]) => string>} */
export default {
  atob: (...data) => convert('atob', data),
  btoa: (...data) => convert('btoa', data)
}
