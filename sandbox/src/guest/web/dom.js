// Tells events.js and the workflow engine that the bundle's signals follow the standard
// (packages/dht/model/src/old-data/meaning.ts).
import { share } from '../host.js'

share({ followsDom: true })

export default {}
