// Repeats what the API server does to an object between reading it from etcd and serving it.

import { isRecord, type JsonObject } from '../../lib/json.ts';

/** Matches the beta types with the same fields as in v1. The first release that serves v1 still stores the beta. */
const SAME_AS_V1_PATTERN =
  /^resource\.k8s\.io\/v1beta2 |\.k8s\.io\/v1beta\d (?:APIService|CSIStorageCapacity|FlowSchema|IPAddress|ServiceCIDR|VolumeAttributesClass|\w+AdmissionPolicy\w*)$/;

export function convertToServedVersion(object: JsonObject): JsonObject {
  const { apiVersion, kind, metadata, spec } = object;
  const v1 = String(apiVersion).replace(/beta\d$/, '');
  // A write through v1 shows that the cluster serves it.
  const isV1Served = listRecords(Object(metadata).managedFields)?.some((entry) => entry.apiVersion === v1);
  if (isV1Served && SAME_AS_V1_PATTERN.test(`${apiVersion} ${kind}`)) return { ...object, apiVersion: v1 };
  if (!isRecord(spec)) return object;
  if (apiVersion === 'apiextensions.k8s.io/v1beta1')
    return { ...object, apiVersion: v1, spec: convertDefinitionSpec(spec) };
  if (apiVersion !== 'apps/v1' || kind !== 'StatefulSet' || !Array.isArray(spec.volumeClaimTemplates)) return object;
  const type = { apiVersion: 'v1', kind: 'PersistentVolumeClaim' };
  const claims = spec.volumeClaimTemplates.map((claim) => ({ ...type, ...claim }));
  return { ...object, spec: { ...spec, volumeClaimTemplates: claims } };
}

/** In v1beta1, the spec of a CustomResourceDefinition has what all of its versions share. In v1, each has a copy. */
function convertDefinitionSpec(spec: JsonObject): JsonObject {
  const { version, validation, subresources, additionalPrinterColumns, selectableFields, ...rest } = spec;
  const shared = { schema: validation, subresources, additionalPrinterColumns, selectableFields };
  const { webhookClientConfig: clientConfig, conversionReviewVersions, ...conversion } = Object(spec.conversion);
  const webhook = clientConfig && omitUndefined({ clientConfig, conversionReviewVersions });
  return omitUndefined({
    ...rest,
    versions: listRecords(spec.versions)?.map((own) => {
      const merged = { ...shared, ...own };
      const columns = listRecords(merged.additionalPrinterColumns);
      const renamed = columns?.map(({ JSONPath, ...column }) => ({ ...column, jsonPath: JSONPath }));
      return omitUndefined({ ...merged, additionalPrinterColumns: renamed });
    }),
    conversion: omitUndefined({ strategy: 'None', ...conversion, webhook }),
    // The default is true in v1beta1, and false in v1.
    preserveUnknownFields: spec.preserveUnknownFields === false ? undefined : true,
  });
}

function listRecords(json: unknown): readonly JsonObject[] | undefined {
  return Array.isArray(json) ? json.filter(isRecord) : undefined;
}

function omitUndefined(object: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined));
}
