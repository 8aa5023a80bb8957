// The field numbers of the Kubernetes messages that are read without `field-table.json`: those that have a JSON form
// of their own, and those that are read for every entry of a log.

/** runtime.Unknown, which wraps each stored object. */
export const Envelope = { typeMeta: 1, raw: 2 } as const;
export const TypeMeta = { apiVersion: 1, kind: 2 } as const;
export const AnyObject = { metadata: 1, spec: 2 } as const;
export const ObjectMeta = {
  namespace: 3,
  uid: 5,
  generation: 7,
  creationTimestamp: 8,
  deletionTimestamp: 9,
  deletionGracePeriodSeconds: 10,
  managedFields: 17,
} as const;
export const ManagedFields = { manager: 1, operation: 2, apiVersion: 3, time: 4, fieldsV1: 7, subresource: 8 } as const;
export const LeaseSpec = { holderIdentity: 1, renewTime: 4 } as const;
export const CoreEvent = { lastTimestamp: 7, eventTime: 10, series: 11 } as const;
export const EventSeries = { lastObservedTime: 2 } as const;

export const MapEntry = { key: 1, value: 2 } as const;
export const Timestamp = { seconds: 1, nanos: 2 } as const;
export const Quantity = { text: 1 } as const;
export const IntOrString = { type: 1, intValue: 2, stringValue: 3 } as const;
export const RawExtension = { raw: 1 } as const;
export const StringList = { items: 1 } as const;
