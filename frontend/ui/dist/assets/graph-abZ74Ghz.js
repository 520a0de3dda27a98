import{D as p,E as t}from"./index-F5CnHzZN.js";const s=(r,a,g)=>p("api/clew/graph",{...t(r),...a?{service:a}:{}},g);export{s as g};
