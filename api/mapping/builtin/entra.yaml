about: Microsoft Entra ID sign-ins and audit logs, from Graph, the portal, PowerShell or diagnostic settings
aliases: [azure-ad, entra-id]
recognise:
  - '(?i)"(activityDisplayName|conditionalAccessStatus)":|"resourceId": ?"/tenants/[^"]*aadiam'
  - '^"?Date \(UTC\)"?,"?(Request ID|CorrelationId)'
table: '^"?Date \(UTC\)"?,'
header: 'yes' # some downloads have two columns with one name
each: .records|.value|.
# Diagnostic settings put Graph's record in .properties. Log Analytics has JSON in a string.
inner: .properties|.InitiatedBy|.message

# Only diagnostic settings give sign-ins a name.
kind-from: >-
  entra.{.activityDisplayName | .ActivityDisplayName | .Activity | .operationName | .OperationName |
  .riskEventType | 'Sign-in activity'}
# The steps of a sign-in can share their ID.
id-from: digest
own-id: .id|.Id|.Request ID|.CorrelationId
time-from: >-
  {.activityDateTime | .ActivityDateTime | .createdDateTime | .CreatedDateTime | .Date (UTC) |
  .time | .TimeGenerated | .TimeGenerated [UTC]}
time-zone: UTC
subject-from: >-
  {.initiatedBy.user.userPrincipalName | .InitiatedBy.User.UserPrincipalName | .user.userPrincipalName |
  .userPrincipalName | .UserPrincipalName | .ActorUserPrincipalName | .Username |
  .initiatedBy.app.displayName | .InitiatedBy.App.DisplayName | .app.displayName | .ActorDisplayName |
  .servicePrincipalName | .ServicePrincipalName | .Service principal name | .identity | .userId}
